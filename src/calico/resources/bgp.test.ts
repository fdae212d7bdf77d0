import { expect, test } from "bun:test";
import { startApiServer } from "../../testing/api-server.ts";
import { bgpDefinitions } from "./bgp.ts";

test("the API server accepts the CRDs, and validates objects as Calico does", async () => {
  await using cluster = await startApiServer();
  const answers = [];
  for (const definition of bgpDefinitions)
    answers.push(
      await cluster.call(
        "POST",
        "/apis/apiextensions.k8s.io/v1/customresourcedefinitions",
        definition,
      ),
    );
  expect(answers.map(({ code, body }) => [code, body.message])).toEqual(
    bgpDefinitions.map(() => [201, undefined]),
  );

  const errorFor = async (kind: string, spec: object): Promise<string> => {
    const path = `/apis/projectcalico.org/v3/${kind.toLowerCase()}s?fieldValidation=Strict&dryRun=All`;
    const object = {
      apiVersion: "projectcalico.org/v3",
      kind,
      metadata: { name: "default" },
      spec,
    };
    const { code, body } = await cluster.call("POST", path, object);
    // Retry until the CRD is served.
    if (code === 404) return errorFor(kind, spec);
    return code === 201 ? "" : body.message;
  };
  const rule = (overrides: object) => ({ exportV4: [{ action: "Accept", ...overrides }] });
  const cases: [kind: string, spec: object, why: string][] = [
    [
      "BGPConfiguration",
      {
        asNumber: 4_200_000_000,
        serviceClusterIPs: [{ cidr: "10.96.0.0/12" }],
        nodeMeshMaxRestartTime: "2m",
      },
      "",
    ],
    [
      "BGPConfiguration",
      { nodeToNodeMeshEnabled: false, nodeMeshMaxRestartTime: "2m" },
      "cannot be set when nodeToNodeMeshEnabled is false",
    ],
    ["BGPPeer", { nodeSelector: "all()", peerSelector: "has(rr)" }, ""],
    [
      "BGPPeer",
      { peerIP: "10.0.0.1", peerSelector: "has(rr)" },
      "peerIP and peerSelector cannot both be set",
    ],
    [
      "BGPPeer",
      { peerIP: "10.0.0.1", localWorkloadSelector: "has(a)" },
      "kubun does not support BGP peering with pods",
    ],
    ["BGPPeer", { peerIP: "10.0.0.1", failureDetectionMode: "BFDIfDirectlyConnected" }, ""],
    ["BGPPeer", { peerIP: "10.0.0.1", failureDetectionMode: "BFD" }, 'Unsupported value: "BFD"'],
    [
      "BFDConfiguration",
      { interfaces: [{ matchPattern: "eth*", minimumSendInterval: "50ms", multiplier: 3 }] },
      "",
    ],
    ["BFDConfiguration", { interfaces: [{ matchPattern: "e*0" }] }, "should match"],
    [
      "BFDConfiguration",
      { interfaces: [{ matchPattern: "*", multiplier: 0 }] },
      "should be greater than or equal to 1",
    ],
    [
      "BGPFilter",
      rule({
        cidr: "10.0.0.0/8",
        matchOperator: "In",
        operations: [{ addCommunity: { value: "1:2" } }],
      }),
      "",
    ],
    [
      "BGPFilter",
      rule({ cidr: "10.0.0.0/8" }),
      "cidr and matchOperator must both be set or both be empty",
    ],
    [
      "BGPFilter",
      rule({ operations: [{ addCommunity: { value: "1:2" }, setPriority: { value: 1 } }] }),
      "must have at most 1",
    ],
  ];
  const found = await Promise.all(cases.map(([kind, spec]) => errorFor(kind, spec)));
  for (const [i, [kind, spec, reason]] of cases.entries()) {
    if (reason === "") expect([kind, spec, found[i]]).toEqual([kind, spec, ""]);
    else expect(found[i]).toContain(reason);
  }
});
