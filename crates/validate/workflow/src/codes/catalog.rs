//! The finding codes of `catalog verify`.

report::define_codes! {
    family: Catalog;

    FIXTURE_MISSING {
        outcome: Fail,
        meaning: "a Test Workflow has no valid file of test cases (NAME.fixtures.yaml)",
        example: "TestWorkflow dns-health: my-catalog/dns-health.fixtures.yaml not found",
        causes: &[
            "There is no file `NAME.fixtures.yaml` next to `NAME.yaml`.",
            "The file is not valid YAML, or a fixture has an unknown field.",
            "The file lacks a fixture whose name starts with `healthy`, `broken` or `lookalike`.",
        ],
        advice: &["Create `NAME.fixtures.yaml` with a list `fixtures` that has at least one fixture of each of the three kinds."],
    }

    FIXTURE_DIFFERS {
        outcome: Fail,
        meaning: "a Test Workflow did not give the result that one of its test cases expects",
        example: "TestWorkflow dns-health: fixture \"healthy\": the test case expected the workflow to pass, but the workflow exited with code 1",
        causes: &[
            "The workflow fails on a healthy cluster, or passes on a broken one.",
            "The workflow fails, but its output does not contain the text in the fixture's `finds`.",
            "The workflow runs commands other than `seaworthy`, so its RBAC permissions cannot be computed.",
            "The simulated cluster did not start, for example because an object in `objects` is invalid.",
        ],
        advice: &[
            "Read the workflow's output with `seaworthy catalog verify PATH --only NAME -v`.",
            "Correct the workflow, or the fixture's `objects` or `finds`.",
        ],
    }

    LABEL_MISSING {
        outcome: Fail,
        meaning: "a Test Workflow lacks a label or annotation that Testkube's marketplace requires",
        example: "TestWorkflow dns-health: metadata.labels has no marketplace.testkube.io/category",
        causes: &["The workflow was not written for a catalog, or the value of the label is empty."],
        advice: &[
            "Add the labels `category`, `component` and `validation-type`, each with the prefix `marketplace.testkube.io/`.",
            "Add the annotations `display-name` and `description`, with the same prefix.",
        ],
    }

    PARAMETER_UNTOLD {
        outcome: Fail,
        meaning: "a parameter of a Test Workflow has no type or no description",
        example: "TestWorkflow dns-health: parameter host has no description",
        causes: &["A parameter in `spec.config` lacks the field `type` or `description`."],
        advice: &["Set both `type` and `description` for the parameter in `spec.config`."],
    }

    SECRET_WRITTEN {
        outcome: Fail,
        meaning: "a sensitive parameter of a Test Workflow, such as a password, has a default value in the file",
        example: "TestWorkflow dns-health: parameter token is sensitive but has a default value; remove the default",
        causes: &["A password or token was written into the file as the `default` of a parameter that has `sensitive` set."],
        advice: &[
            "Remove the `default`, and pass the value at run time with `--config-from NAME=env:VARIABLE`.",
            "Rotate the secret if the file was shared or committed.",
        ],
    }

    FETCHES_UNFIXED {
        outcome: Fail,
        meaning: "a Test Workflow step downloads a file without verifying its checksum",
        example: "TestWorkflow dns-health: spec.steps[0].shell downloads a file without verifying it with sha256sum",
        causes: &[
            "A script saves a file with `curl` or `wget`, and does not run `sha256sum`.",
            "The workflow has a `tarball` in its `content`, which cannot be pinned.",
        ],
        advice: &[
            "Verify the download with `sha256sum -c` in the same script.",
            "Or put the file in an image that is pinned by a digest, or in `content.files`.",
        ],
    }

    INSTALLS_WHILE_IT_RUNS {
        outcome: Fail,
        meaning: "a Test Workflow step installs packages or runs a downloaded script",
        example: "TestWorkflow dns-health: spec.steps[0].shell: \"apk add\" installs or runs unpinned code; put the tool in the image instead",
        causes: &[
            "A script runs a package manager, such as `apk add`, `apt-get install` or `pip install`.",
            "A script pipes a download into a shell, or uses `eval`.",
        ],
        advice: &["Use an image that already contains the tool, and pin the image by its digest."],
    }

    TEMPLATE_UNKNOWN {
        outcome: Fail,
        meaning: "a Test Workflow uses a TestWorkflowTemplate that is not in the files that you gave to Seaworthy",
        example: "TestWorkflow load-test: spec.steps[0].use: unknown template \"k6-run\"; did you mean \"k6-runs\"?",
        causes: &[
            "The name of the template is misspelled.",
            "The TestWorkflowTemplate is in another directory or only in a cluster, so its images and scripts cannot be checked.",
        ],
        advice: &["Correct the name, or add the file of the template to the paths of `seaworthy catalog verify`."],
    }

    PRIVILEGED {
        outcome: Fail,
        meaning: "a Test Workflow uses privileges such as hostPID without an annotation that explains why",
        example: "TestWorkflow dns-health: spec.pod.hostPID grants elevated privileges; remove it, or give the reason in the annotation seaworthy.dev/privileges",
        causes: &[
            "A container sets `privileged` or `allowPrivilegeEscalation`, sets `runAsUser` to 0, or adds capabilities.",
            "The pod uses `hostNetwork`, `hostPID`, `hostIPC` or a `hostPath` volume.",
        ],
        advice: &[
            "Remove the setting if the workflow does not need it.",
            "Otherwise, give the reason in the annotation `seaworthy.dev/privileges` of the workflow.",
        ],
    }

    IMAGE_OPEN {
        outcome: Fail,
        meaning: "the image name of a Test Workflow step contains an expression, such as {{ config.image }}",
        example: "TestWorkflow dns-health: spec.container.image: image \"{{ config.image }}\" contains an expression; write the image name in the file",
        causes: &["The `image` field uses a parameter, so a user of the workflow could run any image with the workflow's permissions."],
        advice: &["Set `image` to a fixed value of the form `NAME@sha256:DIGEST`."],
    }

    IMAGE_NOT_FIXED {
        outcome: Fail,
        meaning: "the image of a Test Workflow step is not pinned by a digest",
        example: "TestWorkflow dns-health: spec.container.image: image \"alpine:3.22\" has no digest; use NAME@sha256:DIGEST",
        causes: &[
            "The image has only a tag, which can later point to different content.",
            "The digest is not `sha256:` followed by 64 hexadecimal digits.",
        ],
        advice: &["Get the digest with `podman inspect --format '{{.Digest}}' IMAGE`, and set `image` to `NAME@sha256:DIGEST`."],
    }

    IMAGE_INVALID {
        outcome: Fail,
        meaning: "the image of a Test Workflow step has an invalid repository name",
        example: "TestWorkflow dns-health: spec.container.image: image \"Alpine@sha256:d4741bd7…\" has an invalid repository name",
        causes: &["The repository name contains uppercase letters, an empty path component or `..`."],
        advice: &["Correct `image`. Each path component consists of lowercase letters and digits, separated by `.`, `_` or `-`."],
    }

    IMAGE_FROM_ELSEWHERE {
        outcome: Fail,
        meaning: "the image of a Test Workflow step is not from one of Seaworthy's allowed image repositories",
        example: "TestWorkflow dns-health: spec.container.image: image \"example.com/tools@sha256:d4741bd7…\" is not from an allowed repository",
        causes: &["The catalog accepts images only from a fixed list of repositories, such as `docker.io/library/` and `gcr.io/distroless/`."],
        advice: &[
            "Use an image from one of the repositories that `docs/reference/catalog.md` lists.",
            "The list is not configurable. `seaworthy workflow run` does not apply it, so you can still run the workflow.",
        ],
    }
}
