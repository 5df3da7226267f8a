<?xml version="1.0" encoding="UTF-8"?>
<testsuites name="seaworthy" tests="5" skipped="1" failures="3" errors="1">
    <testsuite name="validate" tests="3" skipped="1" errors="0" failures="2">
        <testcase name="pod-health" classname="validate.compute">
            <properties>
                <property name="outcome" value="fail"/>
            </properties>
            <failure message="Deployment shop/search: container app is in CrashLoopBackOff (9 restarts)" type="fail">fail POD_CRASH_LOOP Pod shop/search-6f-a: container app is in CrashLoopBackOff (9 restarts) [61aa880e8011e8aa]
    basis: simulated
    log: panic: no index
    impact: Deployment shop/search has no ready pods, so shop.example.com/search is down
    evidence: /status/containerStatuses/0/state/waiting/reason = CrashLoopBackOff (expected running)
    evidence: Node worker-1 /status/conditions/0 = False, set by kubelet at 10:00
    help: kubectl logs --previous -n shop search-6f-a -c app
warn CLAIM_UNUSED PersistentVolumeClaim data/old: no pod uses it [66f0327a1cc5886b] expected
</failure>
        </testcase>
        <testcase name="route-health" classname="validate.networking">
            <properties>
                <property name="outcome" value="fail"/>
            </properties>
            <failure message="Route shop.example.com/search: has no ready endpoints" type="fail">error: secrets: forbidden
fail NO_ENDPOINTS Route shop.example.com/search: has no ready endpoints [05cedb03c76443ed]
    caused by: Deployment shop/search (POD_CRASH_LOOP)
</failure>
        </testcase>
        <testcase name="volume-attachment" classname="validate.storage">
            <properties>
                <property name="outcome" value="skip"/>
            </properties>
            <skipped message="no claims"/>
        </testcase>
    </testsuite>
    <testsuite name="withstand" tests="1" skipped="0" errors="0" failures="1">
        <testcase name="Withstand" classname="withstand">
            <properties>
                <property name="outcome" value="fail"/>
            </properties>
            <failure message="ReplicaSet shop/web-5d: live pods exceed replicas" type="fail">error: seed 9 ran out of time
fail PROPERTY_VIOLATED ReplicaSet shop/web-5d: live pods exceed replicas [f51793931b9d7a0c]
</failure>
        </testcase>
    </testsuite>
    <testsuite name="command" tests="1" skipped="0" errors="1" failures="0">
        <testcase name="trial">
            <error message="archive ends early" type="could_not_look"/>
        </testcase>
    </testsuite>
</testsuites>
