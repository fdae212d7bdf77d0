// A kind cluster has the two metrics Services of 0.3.0, and their names are as free as in 0.4.0.
//
// @long
// @peers helm kubectl-1.35 releases
// @reads src/apiserver/verbs/placeholders.ts src/cluster/addons/metrics-services.ts
import { expect, test } from "bun:test";
import { containers, lacks } from "../../../src/testing/needs.ts";
import { eventually } from "../../../src/testing/until.ts";
import { program } from "../support/cluster.ts";
import { TestNetwork } from "../support/hosts.ts";
import { releaseExecutable, releaseInHistory } from "../support/release.ts";
import { helm, kubectl135 } from "../support/tools.ts";

const WITHOUT_SERVICES = "9f1a91162";
const names = ["kube-scheduler", "kube-controller-manager"] as const;
const ADDRESS = "192.0.2.7";

/** The first Service follows its Endpoints, and the second comes before them. */
const manifests = names
  .flatMap((name, index) => {
    const common = {
      apiVersion: "v1",
      metadata: { name, namespace: "kube-system", labels: { own: "yes" } },
    };
    const subsets = [{ addresses: [{ ip: ADDRESS }], ports: [{ port: 8080 }] }];
    const pair = [
      { ...common, kind: "Endpoints", subsets },
      { ...common, kind: "Service", spec: { ports: [{ port: 80 }] } },
    ];
    return index === 0 ? pair : pair.reverse();
  })
  .map((object) => `---\n${JSON.stringify(object)}\n`)
  .join("");

const installs: Readonly<Record<string, () => string>> = {
  "helm install and upgrade": () => `${helm()} install own chart; ${helm()} upgrade own chart`,
  "kubectl create": () => "kubectl create -f chart/templates",
  "kubectl apply --prune": () => "kubectl apply --prune -l own -f chart/templates",
  "kubectl 1.35 apply --prune": () => `${kubectl135()} apply --prune -l own -f chart/templates`,
  "kubectl replace": () => "kubectl replace -f chart/templates",
  "a parallel kubectl apply": () =>
    "split -l 2 chart/templates/all.yaml part; ls part* | xargs -P 4 -n 1 kubectl apply -f",
  "an apply by another client": () =>
    "KUBECTL_COMMAND_HEADERS=false kubectl apply -f chart/templates",
  "server-side apply": () => "kubectl apply --server-side -f chart/templates",
};

const history = await releaseInHistory(WITHOUT_SERVICES);

for (const [title, install] of Object.entries(installs))
  for (const isUpgraded of title.startsWith("helm") ? [false, true] : [false])
    test.skipIf(lacks(...containers, "slirp4netns", "kubectl", history))(
      `${title} gives ${isUpgraded ? "an upgraded" : "a new"} cluster the user's Services and Endpoints`,
      async () => {
        await using network = await TestNetwork.create();
        const host = await network.host("laptop");
        const get = async (what: string) =>
          JSON.parse(await host.sh(`kubectl -n kube-system get ${what} -o json`));
        host.install(isUpgraded ? [await releaseExecutable(WITHOUT_SERVICES)] : program);
        await host.sh("kubun kind create cluster");
        host.install(program);
        if (isUpgraded) await host.sh("kubun down --name kind; kubun up --name kind --detach");
        for (const name of names)
          await eventually(async () =>
            expect((await get(`endpoints ${name}`)).subsets[0].addresses).toHaveLength(1),
          );

        await host.sh(
          `mkdir -p chart/templates; cat >chart/templates/all.yaml
          echo '{ apiVersion: v2, name: own, version: 1.0.0 }' >chart/Chart.yaml`,
          { stdin: manifests },
        );
        await host.sh(install());
        for (const name of names) {
          const { spec } = await get(`service ${name}`);
          expect(spec).toMatchObject({ ports: [{ port: 80 }] });
          expect(spec.selector).toBeUndefined();
          expect(spec.clusterIP).not.toBe("None");
          await eventually(async () => {
            const { items } = await get(`endpointslices -l kubernetes.io/service-name=${name}`);
            expect(items).toMatchObject([{ endpoints: [{ addresses: [ADDRESS] }] }]);
          });
        }
        await host.sh("kubun kind delete cluster");
      },
      600_000,
    );
