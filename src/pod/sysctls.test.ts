import { expect, test } from "bun:test";
import { FeatureGates } from "../api/features/gates.ts";
import type * as coreV1 from "../api/gen/core/v1.ts";
import { defaultGates } from "../testing/default-version.ts";
import { parseDefaultSysctls, podSysctls, SysctlAllowlist } from "./sysctls.ts";
import { makePod } from "./testing.ts";

const refusal = (name: string, more: Partial<coreV1.PodSpec> = {}, patterns: string[] = []) =>
  new SysctlAllowlist(patterns, defaultGates).forbiddenReason(
    makePod({ securityContext: { sysctls: [{ name, value: "1" }] }, ...more }).spec,
  );

test("safe parameters may be set, with either separator", () => {
  for (const name of [
    "kernel.shm_rmid_forced",
    "net.ipv4.tcp_rmem",
    "net/ipv4/ip_unprivileged_port_start",
  ])
    expect(refusal(name)).toBeUndefined();
});

test.each([
  "vm.swappiness",
  "kernel.msgmax",
  "net.core.somaxconn",
  "kernel/panic",
  "net/../vm/swappiness",
  "net.ipv4.tcp_rmem.",
  "*",
])("%p may not be set", (name) =>
  expect(refusal(name)).toBe(`forbidden sysctl: ${JSON.stringify(name)} not allowlisted`),
);

test("a node may allow more sysctls by name or prefix", () => {
  const patterns = ["kernel.msg*", "net/core/somaxconn"];
  expect([
    refusal("kernel.msgmax", {}, patterns),
    refusal("net.core.somaxconn", {}, patterns),
  ]).toEqual([undefined, undefined]);
  expect(refusal("net.core.rmem_max", {}, patterns)).toBe(
    'forbidden sysctl: "net.core.rmem_max" not allowlisted',
  );
  expect(refusal("net/../vm/swappiness", {}, ["net.*"])).toBe(
    'forbidden sysctl: "net/../vm/swappiness" not allowlisted',
  );
});

test("a pod may not set sysctls of a host namespace", () => {
  expect(refusal("net.ipv4.tcp_rmem", { hostNetwork: true })).toBe(
    'forbidden sysctl: "net.ipv4.tcp_rmem" not allowed with host net enabled',
  );
  expect(refusal("kernel.msgmax", { hostIPC: true }, ["kernel.msg*"])).toBe(
    'forbidden sysctl: "kernel.msgmax" not allowed with host ipc enabled',
  );
  expect(refusal("kernel.shm_rmid_forced", { hostNetwork: true })).toBeUndefined();
});

test("sysctls that are not namespaced cannot be allowed", () => {
  expect(() => new SysctlAllowlist(["vm.*"], defaultGates)).toThrow(
    'the sysctls "vm.*" are not known to be namespaced',
  );
  expect(() => new SysctlAllowlist(["kernel.panic"], defaultGates)).toThrow(
    'the sysctl "kernel.panic" are not known to be namespaced',
  );
  expect(() => new SysctlAllowlist(["*"], defaultGates)).toThrow(
    'the sysctls "*" are not known to be namespaced',
  );
  expect(() => new SysctlAllowlist(["net.*.x"], defaultGates)).toThrow(
    'sysctl "net.*.x" must have at most 253 characters and match regex ',
  );
});

test("a pod gets the node's defaults in its own namespaces, unless it sets them", () => {
  const defaults = parseDefaultSysctls(
    "net/ipv4/ip_local_reserved_ports=80,8080,kernel.sem=1 2 3 4",
  );
  const of = (spec: Partial<coreV1.PodSpec>) => podSysctls(makePod(spec).spec, defaults);
  expect(of({ hostIPC: true })).toEqual({ "net.ipv4.ip_local_reserved_ports": "80,8080" });
  expect(of({ hostNetwork: true })).toEqual({ "kernel.sem": "1 2 3 4" });
  expect(of({ securityContext: { sysctls: [{ name: "kernel/sem", value: "5" }] } })).toEqual({
    ...defaults,
    "kernel.sem": "5",
  });
});

test.each(["vm.swappiness=1", "net/../vm/swappiness=1", "net.core.somaxconn", "net.a=1,net/a=2"])(
  "%s is refused as a default",
  (text) => expect(() => parseDefaultSysctls(text)).toThrow("sysctl"),
);

test("a default domain name is for pods with their own network, and user.* for those with their own users", () => {
  const defaults = parseDefaultSysctls("kernel/domainname=example.com,user.max_user_namespaces=5");
  const names = (spec: Partial<coreV1.PodSpec>) =>
    Object.keys(podSysctls(makePod(spec).spec, defaults));
  expect(names({})).toEqual(["kernel.domainname"]);
  expect(names({ hostUsers: false })).toEqual(["kernel.domainname", "user.max_user_namespaces"]);
  expect(names({ hostNetwork: true })).toEqual([]);
});

test("from 1.38 on a node may allow pods to set these themselves", () => {
  const patterns = ["kernel.domainname", "user.*"];
  expect(() => new SysctlAllowlist(patterns, defaultGates)).toThrow("not known to be namespaced");
  const allowlist = new SysctlAllowlist(patterns, new FeatureGates({}, "1.38"));
  const securityContext = {
    sysctls: ["kernel.domainname", "user.max_user_namespaces"].map((name) => ({
      name,
      value: "1",
    })),
  };
  expect(
    allowlist.forbiddenReason(makePod({ securityContext, hostUsers: false }).spec),
  ).toBeUndefined();
  expect(allowlist.forbiddenReason(makePod({ securityContext }).spec)).toContain(
    '"user.max_user_namespaces" not allowed with host user enabled',
  );
});
