# Publishes the packages of a tag to npm, with provenance (CONTRIBUTING.md, "Release"). Started by hand, with the tag as its ref.
name: Publish
on: workflow_dispatch
permissions:
  contents: read
jobs:
  test:
    if: startsWith(github.ref, 'refs/tags/v')
    uses: ./.github/workflows/test.yml
    with:
      nightly: true

  publish:
    needs: test
    permissions:
      contents: read
      id-token: write # shows npm where the packages were built
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-node@v7
        with:
          node-version: 24
      - run: npm ci && npm run build
      # npm accepts provenance only from the repository that the manifest names.
      - run: npm pkg set --workspaces repository.type=git "repository.url=git+$GITHUB_SERVER_URL/$GITHUB_REPOSITORY.git"
      - run: node tools/workspace/pack.mjs tarballs
      # All are tried, so that the job can be run again when npm refused one of them.
      - run: |
          for tarball in ./tarballs/*.tgz; do npm publish "$tarball" || failed=1; done
          exit "${failed:-0}"
