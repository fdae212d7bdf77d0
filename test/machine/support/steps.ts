// Shell scripts that several tests run in a virtual machine, as a user would type them.
import type { Registry } from "./registry.ts";
import { quote } from "./virtual-machine.ts";

/** Where the README's `up` leaves the kubeconfig. */
export const README_ENV = "export PATH=$PATH:$PWD/bin KUBECONFIG=$PWD/.kubun/admin.kubeconfig";

/** Emulation on a busy host is slow. */
export const WAIT = "--timeout=20m";

export const CURL = "curl -fsS --max-time 20 --retry 200 --retry-delay 3 --retry-all-errors";

/** Prints the answers of examples/hello at its cluster IP and at its node port. */
export const ASK_HELLO = `
  read -r ip port < <(kubectl get service hello -o jsonpath='{.spec.clusterIP} {.spec.ports[0].nodePort}{"\\n"}')
  ${CURL} http://$ip/
  ${CURL} http://127.0.0.1:$port/`;

export const RUN_HELLO = `
  kubectl apply -f examples/hello
  kubectl rollout status deployment/hello ${WAIT}
  ${ASK_HELLO}`;

export const HELLO_TWICE = /^Hello from hello-\S+\nHello from hello-\S+$/m;

/**
 * Adds the registry's CA to the system's trust store, as update-ca-certificates would in a minute
 * of emulation. Needs root.
 */
export const trust = ({ ca }: Registry): string =>
  `echo ${quote(ca)} >>/etc/ssl/certs/ca-certificates.crt`;

/**
 * Runs a script in a pod of the registry's image, and prints its log. `container` has more fields
 * of the container.
 */
export function runPod(
  registry: Registry,
  name: string,
  script: string,
  container: object = {},
): string {
  const containers = [
    { name, image: registry.image, command: ["sh", "-ec", script], ...container },
  ];
  const pod = {
    apiVersion: "v1",
    kind: "Pod",
    metadata: { name },
    spec: { restartPolicy: "Never", containers },
  };
  return `
    echo ${quote(JSON.stringify(pod))} | kubectl create -f - >&2
    kubectl wait pod/${name} --for=jsonpath='{.status.containerStatuses[0].state.terminated}' ${WAIT} >&2 || kubectl describe pod ${name}
    kubectl logs ${name}`;
}

/** A pod of the registry's image asks examples/hello by its DNS name, and prints the answer. */
export const askFromPod = (registry: Registry, container: object = {}): string =>
  runPod(registry, "client", "wget -qO- http://hello.default.svc.cluster.local", container);
