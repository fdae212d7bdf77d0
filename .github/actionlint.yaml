# actionlint has a fixed list of GitHub's runners, and takes further labels only here.
self-hosted-runner:
  labels: [ubuntu-26.04]
