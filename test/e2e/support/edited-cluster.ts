// A kind cluster of one node, on a host of its own, whose files a test edits.
import { shellQuote } from "../../../src/platform/shell-word.ts";
import { eventually } from "../../../src/testing/until.ts";
import { type TestHost, TestNetwork } from "./hosts.ts";
import { apply, webServer } from "./working-cluster.ts";

export const MANIFESTS = "/etc/kubernetes/manifests";
export const manifestOf = (component: string): string => `${MANIFESTS}/${component}.yaml`;

/** A command that adds the flags to a manifest, before its others. */
export function addFlags(component: string, ...flags: string[]): string {
  const lines = flags.map((flag) => `\\n\\1${flag}`).join("");
  return `sed -i 's|^\\( *- \\)${component}$|&${lines}|' ${manifestOf(component)}`;
}

export class EditedCluster implements AsyncDisposable {
  readonly #network: TestNetwork;
  readonly #host: TestHost;

  private constructor(network: TestNetwork, host: TestHost) {
    this.#network = network;
    this.#host = host;
  }

  /** Makes only the host. KUBUN_PROGRAM chooses another executable. */
  static async prepare(): Promise<EditedCluster> {
    const network = await TestNetwork.create();
    const host = await network.host("laptop");
    if (process.env.KUBUN_PROGRAM) host.install([process.env.KUBUN_PROGRAM]);
    return new EditedCluster(network, host);
  }

  /** Creates the cluster "test". The node has a copy of its valid files in /root/valid. */
  async create(): Promise<void> {
    await this.sh(`kubun kind create cluster --name test
      mkdir box; cp $(command -v busybox) box; kubun image build box -t box:local --name test`);
    await this.onNode("cp -a /etc/kubernetes /root/valid");
  }

  sh(script: string): Promise<string> {
    return this.#host.sh(`export KUBECONFIG=$HOME/config; ${script}`);
  }

  onNode(script: string, cluster = "test"): Promise<string> {
    return this.sh(
      `kubun hosts exec --name ${cluster} test-control-plane -- sh -ec ${shellQuote(script)}`,
    );
  }

  readonly details = (): Promise<string> =>
    this.sh(`exec 2>&1; set +e; kubun status --name test; kubectl get pods -A --request-timeout=5s
      kubun logs --name test | tail -60`);

  /** Repeats the script until it succeeds. */
  eventually(script: string): Promise<string> {
    return eventually(() => this.sh(script), { details: this.details });
  }

  /** Resolves once a new Deployment answers by the name of its Service. */
  async expectWorking(name: string): Promise<void> {
    await this.eventually(`${apply(...webServer(name))} --validate=false`);
    await this.eventually(`kubectl rollout status deploy/${name} --timeout=20s
      kubectl exec deploy/${name} -- /busybox timeout 2 /busybox wget -qO- http://${name}.default.svc.cluster.local/hostname`);
    await this.eventually(`kubectl delete deploy,service ${name} --ignore-not-found --wait=false`);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#network[Symbol.asyncDispose]();
  }
}
