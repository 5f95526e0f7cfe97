#!/usr/bin/env bash
# Runs etcdlike from this checkout on a local Kubernetes: builds both images, loads them into the nodes, installs the
# chart, and creates a cluster of three members. It needs docker, kubectl, helm, and one of kind, k3d and minikube.
set -euo pipefail
cd "$(dirname "$0")/.."

usage="Usage: charts/local-install.sh kind|k3d|minikube [NAME]

NAME is the name of the local Kubernetes cluster (default: etcdlike). It is created if it does not exist."

fail() {
  echo "$1" >&2
  exit "${2:-1}"
}

tool=${1:-}
name=${2:-etcdlike}
case $tool in
  kind | k3d) context=$tool-$name ;;
  minikube) context=$name ;;
  -h | --help) echo "$usage" && exit ;;
  *) fail "$usage" 2 ;;
esac
for program in docker kubectl helm "$tool"; do
  command -v "$program" >/dev/null || fail "$program is not installed"
done
version=$(sed -n 's/^version: //p' charts/etcdlike/Chart.yaml)
images=("etcdlike:$version" "etcdlike-operator:$version")
# Every command names the context, so that no other Kubernetes cluster is changed.
kube=(kubectl --context "$context" --namespace default)

echo "[1/5] Building the images"
docker build --target node --tag "${images[0]}" .
docker build --target operator --tag "${images[1]}" .

echo "[2/5] Starting the $tool cluster $name"
case $tool in
  kind) grep -qxF "$name" <<<"$(kind get clusters)" || kind create cluster --name "$name" ;;
  k3d) k3d cluster list "$name" >/dev/null 2>&1 || k3d cluster create "$name" ;;
  minikube) minikube status --profile "$name" >/dev/null 2>&1 || minikube start --profile "$name" ;;
esac

echo "[3/5] Loading the images"
for image in "${images[@]}"; do
  case $tool in
    kind) kind load docker-image "$image" --name "$name" ;;
    k3d) k3d image import "$image" --cluster "$name" ;;
    minikube) minikube image load "$image" --profile "$name" ;;
  esac
done

echo "[4/5] Installing the operator"
# The tag stays the same from run to run, so the annotation makes the operator restart with the new image.
helm upgrade --install etcdlike charts/etcdlike --kube-context "$context" --namespace etcdlike --create-namespace \
  --set-string "podAnnotations.installed-at=$(date -u +%FT%TZ)" --wait --timeout 10m >/dev/null

echo "[5/5] Creating the EtcdLikeCluster 'example'"
"${kube[@]}" apply -f - <<YAML
apiVersion: etcdlike.io/v1alpha1
kind: EtcdLikeCluster
metadata:
  name: example
spec:
  replicas: 3
  storage:
    size: 1Gi
YAML
shown=
deadline=$((SECONDS + 600))
ready='{.status.conditions[?(@.type=="Ready")]'
until [[ $shown == True* ]]; do
  ((SECONDS < deadline)) || fail "The cluster is not Ready after 10 minutes. To see why, run: ${kube[*]} describe elc/example"
  sleep 2
  now=$("${kube[@]}" get elc/example -o "jsonpath=$ready.status} $ready.message}")
  [[ $now == "$shown" || $now == " " ]] || echo "      ${now#* }"
  shown=$now
done

"${kube[@]}" get elc/example
echo "
Try it:
  ${kube[*]} exec service/example-client -- etcdctl put greeting hello
  ${kube[*]} exec service/example-client -- etcdctl get greeting"
