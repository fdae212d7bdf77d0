import { expect, test } from "bun:test";
import { formatAddress } from "../../api/rules/ip.ts";
import { HttpTransport } from "../../client/http.ts";
import { nodes, resource } from "../../client/resources.ts";
import { startApiServer } from "../../testing/api-server.ts";
import { Ipam } from "../ipam/mod.ts";
import { ipamDefinitions } from "./ipam.ts";

test("the API server accepts the CRDs, valid pools, and IPAM's objects", async () => {
  await using cluster = await startApiServer();
  for (const definition of ipamDefinitions) {
    const { code, body } = await cluster.call(
      "POST",
      "/apis/apiextensions.k8s.io/v1/customresourcedefinitions",
      definition,
    );
    expect([code, body.message]).toEqual([201, undefined]);
  }
  const errorFor = async (name: string, spec: object): Promise<string> => {
    const object = { apiVersion: "projectcalico.org/v3", kind: "IPPool", metadata: { name }, spec };
    const { code, body } = await cluster.call(
      "POST",
      "/apis/projectcalico.org/v3/ippools?fieldValidation=Strict",
      object,
    );
    // Retry until the CRD is served.
    if (code === 404) return errorFor(name, spec);
    return code === 201 ? "" : body.message;
  };
  expect(
    await errorFor("v4", { cidr: "10.1.0.0/16", vxlanMode: "CrossSubnet", natOutgoing: true }),
  ).toBe("");
  expect(await errorFor("v6", { cidr: "fd00::/64", blockSize: 122 })).toBe("");
  expect(await errorFor("balancers", { cidr: "192.0.2.0/24", allowedUses: ["LoadBalancer"] })).toBe(
    "",
  );
  const refused: [spec: object, why: string][] = [
    [{ cidr: "10.1.0.0/33" }, "spec.cidr"],
    [{ cidr: "10.1.0.1/24" }, "cidr must be the first address of its network"],
    [{ cidr: "10.1.0.0/27" }, "the pool is smaller than one of its blocks"],
    [{ cidr: "10.1.0.0/16", blockSize: 64 }, "blockSize must be between 20 and 32"],
    [{ cidr: "fd00::/64", ipipMode: "Always" }, "IPIP is not supported on IPv6 pools"],
    [
      { cidr: "10.1.0.0/16", ipipMode: "Always", vxlanMode: "Always" },
      "ipipMode and vxlanMode cannot both be enabled",
    ],
    [{ cidr: "10.1.0.0/16", allowedUses: ["Service"] }, "spec.allowedUses[0]"],
    [
      { cidr: "10.1.0.0/16", allowedUses: ["LoadBalancer", "Workload"] },
      "cannot have other allowedUses",
    ],
    [
      { cidr: "10.1.0.0/16", allowedUses: ["LoadBalancer"], vxlanMode: "Always" },
      "cannot have IPIP or VXLAN",
    ],
    [
      { cidr: "10.1.0.0/16", allowedUses: ["LoadBalancer"], disableBGPExport: true },
      "cannot have disableBGPExport",
    ],
    [
      { cidr: "10.1.0.0/16", allowedUses: ["LoadBalancer"], nodeSelector: "has(a)" },
      "must have the nodeSelector all()",
    ],
  ];
  for (const [spec, reason] of refused) expect(await errorFor("refused", spec)).toContain(reason);

  const transport = new HttpTransport({
    server: cluster.server,
    ca: cluster.ca,
    cert: cluster.admin.cert,
    key: cluster.admin.key,
  });
  await resource(transport, nodes).create({ metadata: { name: "n1" } } as never);
  const ipam = new Ipam(transport);
  const assign = (handle: string, family: "IPv4" | "IPv6") =>
    ipam.assign({ family, node: "n1", handle });
  const assigned = [
    await assign("a", "IPv4"),
    await assign("b", "IPv4"),
    await assign("a", "IPv6"),
  ].map(formatAddress);
  await ipam.releaseHandle("a");
  const { body } = await cluster.call("GET", "/apis/projectcalico.org/v3/ipamblocks");
  expect(assigned[1]).toStartWith("10.1.");
  expect(assigned[2]).toStartWith("fd00::");
  const counts = body.items.map(({ spec }: { spec: { allocations: (number | null)[] } }) =>
    spec.allocations.filter((a) => a !== null),
  );
  expect(counts).toEqual([[0], []]);
});
