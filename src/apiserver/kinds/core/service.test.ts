import { expect, test } from "bun:test";
import type * as core from "../../../api/gen/core/v1.ts";
import { resource, services } from "../../../client/resources.ts";
import { startApiServer } from "../../../testing/api-server.ts";

const [selector, ports] = [{ a: "b" }, [{ name: "http", port: 80 }]];

test("replacing a Service with its manifest keeps the allocated values, as upstream", async () => {
  await using s = await startApiServer();
  const all = resource(
    s.api.transport({ name: "admin", groups: ["system:masters"] }),
    services,
    "default",
  );
  const replaced = async (name: string, before: core.ServiceSpec, spec: core.ServiceSpec) => {
    const created = await all.create({ metadata: { name }, spec: before });
    return [created.spec, (await all.update({ metadata: created.metadata, spec })).spec] as const;
  };

  const [, headless] = await replaced(
    "headless",
    { selector, ports, clusterIP: "None" },
    { selector, ports },
  );
  expect(headless.clusterIP).toBe("None");

  const [first, moved] = await replaced(
    "moved",
    { type: "NodePort", ports },
    { type: "NodePort", ports: [{ name: "http", port: 8080 }] },
  );
  expect(moved.ports).toMatchObject([{ port: 8080, nodePort: first.ports![0]!.nodePort! }]);

  const balancer = { type: "LoadBalancer", ports } as const;
  const [, without] = await replaced("without", balancer, {
    ...balancer,
    allocateLoadBalancerNodePorts: false,
  });
  expect(without.ports![0]).not.toHaveProperty("nodePort");
});
