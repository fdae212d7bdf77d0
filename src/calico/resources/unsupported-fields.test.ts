import { expect, test } from "bun:test";
import { unsupportedFields } from "./unsupported-fields.ts";

const of = (kind: string, spec: object) =>
  unsupportedFields({
    apiVersion: "projectcalico.org/v3",
    kind,
    metadata: { name: "x" },
    spec,
  } as never);

test("unsupported fields are listed once, at any depth", () => {
  expect(
    of("FelixConfiguration", {
      bpfEnabled: true,
      vxlanPort: 1,
      failsafeInboundHostPorts: [{ port: 1, net: "10.0.0.0/8" }],
    }),
  ).toEqual(["bpfEnabled"]);
  const http = {
    action: "Allow",
    http: { methods: ["GET"] },
    source: { selector: "all()" },
    metadata: { annotations: { any: "thing" } },
  };
  expect(of("NetworkPolicy", { ingress: [http, http], order: 5 })).toEqual(["ingress.http"]);
  expect(of("Deployment", { replicas: 1 })).toEqual([]);
});
