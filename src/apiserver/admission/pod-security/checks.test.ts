// The rules of the Pod Security Standards. The expected messages are upstream's.

import { describe, expect, test } from "bun:test";
import { FeatureGates } from "../../../api/features/gates.ts";
import type * as core from "../../../api/gen/core/v1.ts";
import { DEFAULT_VERSION } from "../../../api/version.ts";
import { violations } from "./checks.ts";
import { formatStandard, type Level, policyOf } from "./standards.ts";

const gates = new FeatureGates({}, DEFAULT_VERSION);
const LABEL = "pod-security.kubernetes.io/";
const container = (securityContext?: core.SecurityContext, more: object = {}): core.Container =>
  ({ name: "c", image: "i", securityContext, ...more }) as core.Container;
const hardened: core.SecurityContext = {
  allowPrivilegeEscalation: false,
  capabilities: { drop: ["ALL"] },
};
const hardenedPod: core.PodSpec = {
  securityContext: { runAsNonRoot: true, seccompProfile: { type: "RuntimeDefault" } },
  containers: [container(hardened)],
} as core.PodSpec;

const violationsOf = (
  level: Level,
  spec: Partial<core.PodSpec>,
  minor = Number.POSITIVE_INFINITY,
  annotations?: Record<string, string>,
) =>
  violations({ level, minor }, gates, { annotations }, {
    containers: [container()],
    ...spec,
  } as core.PodSpec).map((v) => `${v.reason} (${v.detail})`);

describe("the standards", () => {
  test("Baseline forbids privilege escalations", () => {
    const rows: [spec: Partial<core.PodSpec>, violationsOf: string][] = [
      [{ hostNetwork: true, hostPID: true }, "host namespaces (hostNetwork=true, hostPID=true)"],
      [{ volumes: [{ name: "v", hostPath: { path: "/" } }] }, 'hostPath volumes (volume "v")'],
      [
        { containers: [container({ privileged: true })] },
        'privileged (container "c" must not set securityContext.privileged=true)',
      ],
      [
        { containers: [container({ capabilities: { add: ["SYS_ADMIN", "NET_RAW", "CHOWN"] } })] },
        'non-default capabilities (container "c" must not include "NET_RAW", "SYS_ADMIN" in securityContext.capabilities.add)',
      ],
      [
        { containers: [container(undefined, { ports: [{ containerPort: 1, hostPort: 8080 }] })] },
        'hostPort (container "c" uses hostPort 8080)',
      ],
      [
        { securityContext: { seccompProfile: { type: "Unconfined" } } },
        'seccompProfile (pod must not set securityContext.seccompProfile.type to "Unconfined")',
      ],
      [
        { securityContext: { sysctls: [{ name: "kernel.msgmax", value: "1" }] } },
        "forbidden sysctls (kernel.msgmax)",
      ],
      [
        {
          securityContext: { seLinuxOptions: { type: "spc_t", user: "u" } },
          containers: [container({ seLinuxOptions: { role: "r" } })],
        },
        'seLinuxOptions (pod and container "c" set forbidden securityContext.seLinuxOptions: type "spc_t"; user may not be set; role may not be set)',
      ],
      [
        { containers: [container({ procMount: "Unmasked" })] },
        'procMount (container "c" must not set securityContext.procMount to "Unmasked")',
      ],
      [
        {
          containers: [
            container(undefined, { livenessProbe: { httpGet: { host: "10.0.0.1", port: 1 } } }),
          ],
        },
        'probe or lifecycle host (container "c" uses probe or lifecycle host "10.0.0.1")',
      ],
      [
        { initContainers: [container({ appArmorProfile: { type: "Unconfined" } })] },
        'forbidden AppArmor profile (container "c" must not set AppArmor profile type to "Unconfined")',
      ],
      [
        { securityContext: { windowsOptions: { hostProcess: true } } },
        "hostProcess (pod must not set securityContext.windowsOptions.hostProcess=true)",
      ],
    ];
    for (const [spec, words] of rows) expect(violationsOf("baseline", spec)).toEqual([words]);
    expect(violationsOf("baseline", {})).toEqual([]);
    expect(rows.flatMap(([spec]) => violationsOf("privileged", spec))).toEqual([]);
  });

  test("Restricted requires a hardened pod", () => {
    expect(violationsOf("restricted", {})).toEqual([
      'allowPrivilegeEscalation != false (container "c" must set securityContext.allowPrivilegeEscalation=false)',
      'unrestricted capabilities (container "c" must set securityContext.capabilities.drop=["ALL"])',
      'runAsNonRoot != true (pod or container "c" must set securityContext.runAsNonRoot=true)',
      'seccompProfile (pod or container "c" must set securityContext.seccompProfile.type to "RuntimeDefault" or "Localhost")',
    ]);
    expect(violationsOf("restricted", hardenedPod)).toEqual([]);
    const volumes = [{ name: "v", nfs: { server: "s", path: "/" } }] as core.Volume[];
    expect(violationsOf("restricted", { ...hardenedPod, volumes })).toEqual([
      'restricted volume types (volume "v" uses restricted volume type "nfs")',
    ]);
    const root = { ...hardenedPod, containers: [container({ ...hardened, runAsUser: 0 })] };
    expect(violationsOf("restricted", root)).toEqual([
      'runAsUser=0 (container "c" must not set runAsUser=0)',
    ]);
    expect(violationsOf("restricted", { ...root, hostUsers: false })).toEqual([]);
  });

  test("a pinned version uses that version's rules", () => {
    const keepalive = {
      securityContext: { sysctls: [{ name: "net.ipv4.tcp_keepalive_time", value: "1" }] },
    };
    expect(violationsOf("baseline", keepalive, 28)).toHaveLength(1);
    expect(violationsOf("baseline", keepalive, 29)).toHaveLength(0);
    expect(violationsOf("restricted", {}, 7).map((t) => t.split(" ")[0])).toEqual(["runAsNonRoot"]);
    const annotations = { "seccomp.security.alpha.kubernetes.io/pod": "unconfined" };
    expect(violationsOf("restricted", {}, 18, annotations)).toContain(
      'seccompProfile (forbidden annotation seccomp.security.alpha.kubernetes.io/pod="unconfined")',
    );
  });

  test("invalid labels enforce the strictest level", () => {
    const { policy, errors } = policyOf({
      [`${LABEL}enforce`]: "bogus",
      [`${LABEL}warn-version`]: "1.30",
    });
    expect([formatStandard(policy.enforce), formatStandard(policy.warn)]).toEqual([
      "restricted:latest",
      "privileged:latest",
    ]);
    expect(errors.list.map((e) => `${e.field}: ${e.message}`)).toEqual([
      `metadata.labels[${LABEL}enforce]: Invalid value: "bogus": must be one of privileged, baseline, restricted`,
      `metadata.labels[${LABEL}warn-version]: Invalid value: "1.30": must be "latest" or "v1.x"`,
    ]);
    expect(
      formatStandard(
        policyOf({ [`${LABEL}enforce`]: "baseline", [`${LABEL}enforce-version`]: "v1.30" }).policy
          .warn,
      ),
    ).toBe("baseline:v1.30");
  });
});

/** The containers "a", "b" and so on, each with one of the security contexts. */
const containersWith = (...contexts: core.SecurityContext[]): Partial<core.PodSpec> => ({
  containers: contexts.map((context, i) => container(context, { name: "abcdef"[i] })),
});

describe("Baseline", () => {
  test("allows the harmless values of each setting", () => {
    const harmless: core.SecurityContext[] = [
      { appArmorProfile: { type: "RuntimeDefault" }, seccompProfile: { type: "Localhost" } },
      { appArmorProfile: { type: "Localhost" }, seccompProfile: { type: "RuntimeDefault" } },
      { privileged: false, procMount: "Default", capabilities: { add: ["CHOWN"] } },
      { seLinuxOptions: { level: "s0" }, windowsOptions: { hostProcess: false } },
      { seLinuxOptions: { type: "container_t" } },
    ];
    const plain = container(undefined, {
      ports: [{ containerPort: 80 }],
      readinessProbe: { tcpSocket: { port: 80, host: "" } },
    });
    expect(
      violationsOf("baseline", {
        ...containersWith(...harmless),
        initContainers: [plain],
        hostNetwork: false,
        volumes: [{ name: "v", emptyDir: {} }],
      }),
    ).toEqual([]);
  });

  test.each<[core.SELinuxOptions, string]>([
    [{ type: "spc_t" }, 'type "spc_t"'],
    [{ user: "u" }, "user may not be set"],
    [{ role: "r" }, "role may not be set"],
  ])("forbids the SELinux options %j", (seLinuxOptions, why) => {
    expect(violationsOf("baseline", { securityContext: { seLinuxOptions } })).toEqual([
      `seLinuxOptions (pod set forbidden securityContext.seLinuxOptions: ${why})`,
    ]);
  });

  test("checks AppArmor annotations", () => {
    const key = "container.apparmor.security.beta.kubernetes.io/c";
    const check = (value: string, spec = {}) =>
      violationsOf("baseline", spec, undefined, { [key]: value, other: "unconfined" });
    expect(["", "runtime/default", "localhost/a"].flatMap((value) => check(value))).toEqual([]);
    expect(check("unconfined")).toEqual([
      `forbidden AppArmor profile (annotation must not set AppArmor profile type to "${key}="unconfined"")`,
    ]);
    const securityContext = { appArmorProfile: { type: "Unconfined" } };
    expect(check("unconfined", { securityContext })).toEqual([
      `forbidden AppArmor profiles (pod and annotation must not set AppArmor profile type to "Unconfined", "${key}="unconfined"")`,
    ]);
  });

  test("checks seccomp annotations before 1.19", () => {
    const key = "container.seccomp.security.alpha.kubernetes.io/c";
    const check = (value: string, minor = 18) =>
      violationsOf("baseline", {}, minor, { [key]: value });
    const allowed = ["runtime/default", "docker/default", "localhost/a"];
    expect(allowed.flatMap((value) => check(value))).toEqual([]);
    expect(check("unconfined")).toEqual([
      `seccompProfile (forbidden annotation ${key}="unconfined")`,
    ]);
    expect(check("unconfined", 19)).toEqual([]);
  });

  test("checks the host of every probe and hook", () => {
    const at = (host: string) => ({ tcpSocket: { host, port: 1 } });
    const probed = container(undefined, {
      livenessProbe: at("a"),
      readinessProbe: at("b"),
      startupProbe: at("c"),
      lifecycle: { postStart: at("d"), preStop: at("e") },
    });
    expect(violationsOf("baseline", { containers: [probed] })).toEqual([
      'probe or lifecycle host (container "c" uses probe or lifecycle hosts "a", "b", "c", "d", "e")',
    ]);
  });

  test("allows an unmasked /proc in a user namespace from 1.35, unlike Restricted", () => {
    const unmasked = { ...hardenedPod, ...containersWith({ ...hardened, procMount: "Unmasked" }) };
    expect(violationsOf("baseline", { ...unmasked, hostUsers: false })).toEqual([]);
    expect(violationsOf("baseline", { ...unmasked, hostUsers: true })).toHaveLength(1);
    expect(violationsOf("baseline", { ...unmasked, hostUsers: false }, 34)).toHaveLength(1);
    expect(violationsOf("restricted", { ...unmasked, hostUsers: false })).toHaveLength(1);
  });
});

describe("Restricted", () => {
  const check = (spec: Partial<core.PodSpec>, minor?: number): string[] =>
    violationsOf("restricted", { ...hardenedPod, ...spec }, minor);

  test.each<[core.SecurityContext, string]>([
    [
      { allowPrivilegeEscalation: true },
      'allowPrivilegeEscalation != false (container "b" must set securityContext.allowPrivilegeEscalation=false)',
    ],
    [
      { capabilities: { drop: ["NET_RAW"] } },
      'unrestricted capabilities (container "b" must set securityContext.capabilities.drop=["ALL"])',
    ],
    [
      { capabilities: { drop: ["ALL"], add: ["NET_BIND_SERVICE", "CHOWN"] } },
      'unrestricted capabilities (container "b" must not include "CHOWN" in securityContext.capabilities.add)',
    ],
    [
      { runAsNonRoot: false },
      'runAsNonRoot != true (container "b" must not set securityContext.runAsNonRoot=false)',
    ],
    [
      { seccompProfile: { type: "Unconfined" } },
      'seccompProfile (container "b" must not set securityContext.seccompProfile.type to "Unconfined")',
    ],
  ])("forbids one container's %j in a hardened pod", (context, violation) => {
    expect(check(containersWith(hardened, { ...hardened, ...context }))).toEqual([violation]);
  });

  test("takes the settings from the containers if the pod has none", () => {
    const own = { ...hardened, ...hardenedPod.securityContext, runAsUser: 1000 };
    expect(check({ securityContext: {}, ...containersWith(own) })).toEqual([]);
    expect(check({ securityContext: {}, ...containersWith(own, hardened) })).toEqual([
      expect.stringContaining('runAsNonRoot != true (pod or container "b" must'),
      expect.stringContaining('seccompProfile (pod or container "b" must'),
    ]);
  });

  test("names only the volumes of restricted types", () => {
    const volumes = [
      { name: "a", emptyDir: {} },
      { name: "b", hostPath: { path: "/" } },
      { name: "c", hostPath: { path: "/etc" } },
    ];
    expect(check({ volumes })).toEqual([
      'restricted volume types (volumes "b", "c" use restricted volume type "hostPath")',
    ]);
  });

  test("forbids a volume of no known type", () => {
    expect(check({ volumes: [{ name: "a" }] })).toEqual([
      'restricted volume types (volume "a" uses restricted volume type "unknown")',
    ]);
  });

  test("exempts Windows pods from the Linux settings from 1.25", () => {
    const spec = { securityContext: { runAsNonRoot: true }, containers: [container()] };
    expect(check({ ...spec, os: { name: "windows" } })).toEqual([]);
    expect(check({ ...spec, os: { name: "windows" } }, 24)).toHaveLength(3);
    expect(check({ ...spec, os: { name: "linux" } })).toHaveLength(3);
  });
});

describe("a namespace's labels", () => {
  const labelsOf = (modes: Record<string, string>): Record<string, string> => ({
    "kubernetes.io/metadata.name": "n",
    ...Object.fromEntries(Object.entries(modes).map(([mode, value]) => [LABEL + mode, value])),
  });
  const defaults = policyOf(labelsOf({ "enforce-version": "v1.20", warn: "baseline" })).policy;

  test.each<[Record<string, string>, string]>([
    [{}, "privileged:v1.20 privileged:latest baseline:latest"],
    [{ enforce: "restricted" }, "restricted:v1.20 privileged:latest restricted:v1.20"],
    [{ enforce: "privileged" }, "privileged:v1.20 privileged:latest baseline:latest"],
    [
      { enforce: "restricted", warn: "baseline" },
      "restricted:v1.20 privileged:latest baseline:latest",
    ],
    [{ audit: "bogus", warn: "bogus" }, "privileged:v1.20 privileged:latest privileged:latest"],
  ])("%j give enforce, audit and warn the standards %s", (modes, expected) => {
    const { enforce, audit, warn } = policyOf(labelsOf(modes), defaults).policy;
    expect([enforce, audit, warn].map(formatStandard).join(" ")).toBe(expected);
  });

  test("may be absent, or ask for the latest version", () => {
    expect(policyOf(undefined, defaults).policy).toEqual(defaults);
    const { policy, errors } = policyOf(labelsOf({ "enforce-version": "latest" }), defaults);
    expect([formatStandard(policy.enforce), errors.list]).toEqual(["privileged:latest", []]);
  });
});
