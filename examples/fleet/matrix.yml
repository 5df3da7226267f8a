# A GitHub Actions workflow with one job for each cluster. See docs/guides/fleets.md.
# The repository variable CLUSTERS is a JSON list such as ["eu-1", "eu-2"]. Each name is also a GitHub environment,
# whose secret KUBECONFIG gives read access to that cluster.
name: Fleet
on: workflow_dispatch
permissions: {contents: read}

jobs:
  trial:
    runs-on: ubuntu-latest
    strategy:
      fail-fast: false
      max-parallel: 10
      matrix:
        cluster: ${{ fromJSON(vars.CLUSTERS) }}
    environment: ${{ matrix.cluster }}
    steps:
      - uses: actions/checkout@v4 # for seaworthy.yaml
      - uses: OWNER/seaworthy@v0.2.0
        with:
          args: trial --controllers model
          kubeconfig: ${{ secrets.KUBECONFIG }}
          report-directory: reports/${{ matrix.cluster }}
      - uses: actions/upload-artifact@v4
        if: ${{ !cancelled() }}
        with: {name: "cluster-${{ matrix.cluster }}", path: reports, overwrite: true}

  merge:
    needs: trial
    if: ${{ !cancelled() }}
    runs-on: ubuntu-latest
    steps:
      - uses: actions/download-artifact@v4
        with: {pattern: cluster-*, path: reports, merge-multiple: true}
      - uses: OWNER/seaworthy@v0.2.0
        with:
          args: trial --merge reports --expect ${{ join(fromJSON(vars.CLUSTERS), ',') }} --require-go
          report-directory: fleet
      - uses: actions/upload-artifact@v4
        if: ${{ !cancelled() }}
        with: {name: fleet, path: fleet, overwrite: true}
