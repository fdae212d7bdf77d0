import { expect, test } from "bun:test";
import { felixSpecFor } from "./felix.ts";

test("a config.projectcalico.org annotation overrides the field of its FelixConfiguration", () => {
  const annotations = {
    "config.projectcalico.org/DefaultEndpointToHostAction": "DROP",
    "config.projectcalico.org/VXLANPort": "8472",
    "config.projectcalico.org/VXLANVNI": "many",
  };
  const all = [
    { metadata: { name: "node.n1" }, spec: { vxlanPort: 4790 } },
    { metadata: { name: "default", annotations }, spec: { defaultEndpointToHostAction: "Accept" } },
  ];
  expect(felixSpecFor(all, "n1")).toEqual({ defaultEndpointToHostAction: "DROP", vxlanPort: 4790 });
});

test("an empty field or a reversed natPortRange leaves the cluster's value in force", () => {
  const spec = { prometheusMetricsCAFile: "/ca", natPortRange: "1024:2048" };
  const all = [
    { metadata: { name: "default" }, spec },
    { metadata: { name: "node.n1" }, spec: { prometheusMetricsCAFile: "", natPortRange: "9:8" } },
  ];
  expect(felixSpecFor(all, "n1")).toEqual(spec);
});
