# .github/workflows/test.yaml: runs an application's tests in a Kontiki cluster on a GitHub runner.
# KONTIKI is the URL of the release binary, for example in a release, a package registry or a bucket.
on: push
jobs:
  test:
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v4
      # Keep both outside the checkout: it is Docker's build context, and only root can read the cluster's directory.
      - run: curl -fsSLo ~/kontiki "${{ vars.KONTIKI }}" && chmod +x ~/kontiki
      - run: sudo ~/kontiki dev up --nodes 1 --dir ~/cluster
      - run: mkdir -p ~/.kube && sudo cat ~/cluster/kubeconfig >~/.kube/config
      - run: docker build -t web:test . && sudo ~/kontiki dev load web:test --dir ~/cluster
      - run: kubectl apply -f manifests/ && kubectl rollout status deployment/web --timeout=60s
      - run: ./test.sh http://web.localhost:8080
