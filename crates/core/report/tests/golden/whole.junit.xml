<?xml version="1.0" encoding="UTF-8"?>
<testsuites name="seaworthy" tests="5" skipped="1" failures="2" errors="2">
    <testsuite name="validate" tests="3" skipped="1" errors="1" failures="1">
        <testcase name="pod-health" classname="validate.compute">
            <properties>
                <property name="outcome" value="fail"/>
            </properties>
            <failure message="container app ends again and again, exit code 1" type="fail">fail POD_CRASH_LOOP Pod shop/search-6f-a: container app ends again and again, exit code 1 [61aa880e8011e8aa]
    read: /status/containerStatuses/0/state/waiting/reason = CrashLoopBackOff (expected running)
    read: Node worker-1 /status/conditions/0 = False, by kubelet at 10:00
    do: kubectl logs --previous -n shop search-6f-a -c app
warn CLAIM_UNUSED PersistentVolumeClaim data/old: no pod uses it [66f0327a1cc5886b] expected
</failure>
        </testcase>
        <testcase name="route-health" classname="validate.networking">
            <properties>
                <property name="outcome" value="error"/>
            </properties>
            <error message="secrets: forbidden" type="error">error: secrets: forbidden
</error>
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
            <failure message="live pods exceed replicas" type="fail">error: seed 9 ran out of its time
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
