name: Prepare the machine for the tests
description: Installs what the test runner cannot, and copies the checkout to /srv/kubun.
runs:
  using: composite
  steps:
    - uses: actions/setup-node@v7
      with: { node-version: 26, package-manager-cache: false }
    - uses: actions/setup-go@v7
      with: { go-version: "1.27", cache: false }
    - name: Install micromamba, which downloads the tests' peers
      shell: bash
      run: |
        "$CONDA/bin/conda" create --yes --prefix "$RUNNER_TEMP/tools" --override-channels --channel conda-forge micromamba
        sudo install "$RUNNER_TEMP/tools/bin/micromamba" /usr/local/bin
    - name: Allow the user namespaces of the rootless tests, which Ubuntu's AppArmor restricts
      shell: bash
      run: sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0
    - name: Make a copy that the tests' users can read
      shell: bash
      run: sudo cp -R . /srv/kubun
