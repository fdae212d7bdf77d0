// Seeded sequences of writes to a Service, for what its storage keeps, allocates and releases.

import { rounds, seeded } from "../../../../src/testing/seed.ts";
import { type Answer, type Caller, named, type Scenarios } from "./scenario.ts";

// From the bands that neither server allocates by itself.
const [IP, OTHER_IP, PORT] = ["10.96.0.100", "10.96.0.101", 30_020];

const web = { name: "web", port: 80 };
const dns = { name: "dns", port: 53, protocol: "UDP" };
const choices: Record<string, readonly unknown[]> = {
  type: ["ClusterIP", "NodePort", "NodePort", "LoadBalancer", "LoadBalancer", "ExternalName"],
  ports: [
    [web],
    [web, dns],
    [dns, web],
    [{ ...web, name: "renamed" }],
    [{ ...web, nodePort: PORT }],
    [web, { ...dns, nodePort: PORT }],
    [web, { ...dns, port: 80, nodePort: PORT + 1 }],
  ],
  clusterIP: ["", "None", IP, OTHER_IP],
  clusterIPs: [[], ["None"], [IP], [IP, "fd00::1"]],
  ipFamilyPolicy: ["SingleStack", "PreferDualStack", "RequireDualStack"],
  ipFamilies: [["IPv4"], ["IPv6"], ["IPv4", "IPv6"]],
  selector: [{ a: "b" }],
  externalTrafficPolicy: ["Local", "Local", "Cluster"],
  healthCheckNodePort: [PORT + 2, PORT + 3],
  allocateLoadBalancerNodePorts: [true, false],
  loadBalancerClass: ["example.com/a"],
};

function drawSpec(random: () => number, exists: boolean): object {
  const pick = <T>(from: readonly T[]): T => from[Math.floor(random() * from.length)]!;
  const spec: Record<string, unknown> = {};
  for (const [field, values] of Object.entries(choices)) {
    const chance = field === "type" || field === "ports" ? 0.9 : 0.15;
    if (random() < chance) spec[field] = random() < 0.1 ? null : pick(values);
  }
  // Upstream accepts a new address with this type and leaks the old one.
  if (spec.type === "ExternalName")
    return { ...spec, clusterIP: undefined, externalName: "example.com" };
  // It answers 500 to some updates with this one.
  return exists && spec.clusterIP === "None" ? { ...spec, clusterIP: undefined } : spec;
}

const ALLOCATED = /10\.96\.\d+\.\d+|\b3\d{4}\b/g;

/**
 * Numbers the allocated values by their first appearance, so that a kept one shows. A released value
 * is forgotten, because a server can draw it again by chance.
 */
function describe({ code, body }: Answer, allocated: string[]): string {
  if (code >= 400) {
    const fields = (body.details?.causes ?? []).map(({ field }: { field: string }) => field);
    return `${code} ${[...new Set(fields)].sort()}`;
  }
  const fields = Object.entries(body.spec).sort(([a], [b]) => a.localeCompare(b));
  const text = JSON.stringify(fields, (key, value) =>
    /^\d+$/.test(key) && value?.port ? `${value.name}:${value.nodePort}` : value,
  );
  for (const [i, value] of allocated.entries())
    if (!text.match(ALLOCATED)?.includes(value)) allocated[i] = "released";
  return text.replace(ALLOCATED, (value) => {
    if (value.startsWith("10.96.0.") || Number(value) < PORT + 10) return value;
    return `#${allocated.includes(value) ? allocated.indexOf(value) : allocated.push(value) - 1}`;
  });
}

async function play(api: Caller, random: () => number): Promise<string[]> {
  const services = `${api.core}/services`;
  const seen: string[] = [];
  const allocated: string[] = [];
  let exists = false;
  for (let step = 0; step < 6; step++) {
    const spec = drawSpec(random, exists);
    const update = random() < 0.5 ? "PUT" : "PATCH";
    const [method, path]: string[] = exists ? [update, `${services}/s`] : ["POST", services];
    const answer = await api.send(method!, path!, named("s", { spec }));
    exists ||= answer.code === 201;
    seen.push(`${method} ${JSON.stringify(spec)}: ${describe(answer, allocated)}`);
  }
  await api.send("DELETE", `${services}/s`);
  return seen;
}

export const serviceChangeScenarios: Scenarios = {
  async "sequences of changes to a Service"(api) {
    const random = seeded();
    const seen: string[][] = [];
    for (let i = 0; i < rounds(25); i++) seen.push(await play(api, random));
    return seen;
  },
};
