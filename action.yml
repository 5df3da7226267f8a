name: Seaworthy
description: Test a pull request, check a Kubernetes cluster or rehearse its next upgrade, and write reports for CI
branding:
  icon: anchor
  color: blue

inputs:
  args:
    description: The command and its options. Quotes group words; variables are not expanded.
    default: check
  base:
    description: The Git revision against which to test the checkout. With it, the default command is trial.
    default: ""
  annotate:
    description: Whether to annotate the lines of the findings in the repository's files. The default is true with base.
    default: ""
  kubeconfig:
    description: The contents of a kubeconfig. Leave it empty if an earlier step has configured kubectl.
    default: ""
  slack-webhook:
    description: The URL of a Slack incoming webhook, for trial, check and rehearse. Pass it from a secret.
    default: ""
  report-directory:
    description: The directory for report.html, report.json, report.junit.xml, report.md and report.sarif.
    default: seaworthy-report

outputs:
  exit-code:
    description: 0 no problems, 1 problems found, 2 invalid usage, 3 incomplete checks, 4 internal error.
    value: ${{ steps.run.outputs.exit-code }}
  decision:
    description: go, no_go or unknown (Undecided). It is empty if the command made no decision.
    value: ${{ steps.run.outputs.decision }}

runs:
  using: composite
  steps:
    - name: Install Seaworthy
      shell: bash
      env:
        ACTION_REPOSITORY: ${{ github.action_repository }}
        ACTION_REF: ${{ github.action_ref }}
      run: bash "$GITHUB_ACTION_PATH/.github/action/install.sh"
    - name: Run Seaworthy
      id: run
      shell: bash
      env:
        INPUT_ARGS: ${{ inputs.args }}
        INPUT_BASE: ${{ inputs.base }}
        INPUT_ANNOTATE: ${{ inputs.annotate }}
        INPUT_KUBECONFIG: ${{ inputs.kubeconfig }}
        INPUT_SLACK_WEBHOOK: ${{ inputs.slack-webhook }}
        INPUT_REPORT_DIRECTORY: ${{ inputs.report-directory }}
      run: bash "$GITHUB_ACTION_PATH/.github/action/run.sh"
