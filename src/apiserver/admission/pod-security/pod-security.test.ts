// Pod Security admission. The expected messages are upstream's.

import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import type * as core from "../../../api/gen/core/v1.ts";
import { startApiServer, type TestApiServer } from "../../../testing/api-server.ts";
import { defaultGates } from "../../../testing/default-version.ts";
import { violations } from "./checks.ts";
import { formatStandard, type Level, policyOf } from "./standards.ts";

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
  violations({ level, minor }, defaultGates, { annotations }, {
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

describe("in a cluster", () => {
  let s: TestApiServer;
  beforeAll(async () => {
    s = await startApiServer();
    const labels = { [`${LABEL}enforce`]: "baseline", [`${LABEL}warn`]: "restricted" };
    for (const metadata of [{ name: "guarded", labels }, { name: "open" }]) {
      await s.call("POST", "/api/v1/namespaces", { metadata });
      await s.call("POST", `/api/v1/namespaces/${metadata.name}/serviceaccounts`, {
        metadata: { name: "default" },
      });
    }
  });
  afterAll(async () => {
    await s?.[Symbol.asyncDispose]();
  });
  const merge = "application/merge-patch+json";
  const make = async (namespace: string, name: string, spec: Partial<core.PodSpec>) => {
    const pod = { metadata: { name }, spec: { containers: [container()], ...spec } };
    const { code, body, headers } = await s.call(
      "POST",
      `/api/v1/namespaces/${namespace}/pods`,
      pod,
    );
    return { code, message: body.message, warning: headers.get("warning") };
  };

  test("enforce rejects a violating pod, and warn admits it", async () => {
    expect(await make("guarded", "host", { hostNetwork: true })).toMatchObject({
      code: 403,
      message:
        'pods "host" is forbidden: violates PodSecurity "baseline:latest": host namespaces (hostNetwork=true)',
    });
    expect((await s.call("GET", "/api/v1/namespaces/guarded/pods")).body.items).toEqual([]);
    expect(await make("guarded", "plain", {})).toMatchObject({
      code: 201,
      warning: expect.stringContaining(
        'would violate PodSecurity \\"restricted:latest\\": allowPrivilegeEscalation != false',
      ),
    });
    expect(await make("open", "host", { hostNetwork: true })).toMatchObject({
      code: 201,
      warning: null,
    });
  });

  test("ephemeral containers are checked", async () => {
    const path = "/api/v1/namespaces/guarded/pods/plain/ephemeralcontainers";
    const debug = (securityContext: object) => ({
      spec: { ephemeralContainers: [{ name: "debug", image: "i", securityContext }] },
    });
    const type = "application/strategic-merge-patch+json";
    expect((await s.call("PATCH", path, debug({ privileged: true }), type)).body.message).toContain(
      'violates PodSecurity "baseline:latest": privileged',
    );
    expect((await s.call("PATCH", path, debug({}), type)).code).toBe(200);
  });

  test("a template that would violate the standard is stored with a warning", async () => {
    const template = {
      metadata: { labels: { a: "b" } },
      spec: { hostPID: true, containers: [container(hardened)] },
    };
    const spec = { selector: { matchLabels: { a: "b" } }, template };
    const { code, headers } = await s.call("POST", "/apis/apps/v1/namespaces/guarded/deployments", {
      metadata: { name: "d" },
      spec,
    });
    expect([code, headers.get("warning")]).toEqual([
      201,
      expect.stringContaining("host namespaces (hostPID=true)"),
    ]);
  });

  test("labels are validated, and a stricter level warns about existing pods", async () => {
    const wrong = { metadata: { name: "wrong", labels: { [`${LABEL}enforce`]: "bogus" } } };
    expect((await s.call("POST", "/api/v1/namespaces", wrong)).body.message).toStartWith(
      'Namespace "wrong" is invalid: metadata.labels[',
    );
    const enforce = (level: string) =>
      s.call(
        "PATCH",
        "/api/v1/namespaces/open",
        { metadata: { labels: { [`${LABEL}enforce`]: level } } },
        merge,
      );
    const { code, headers } = await enforce("baseline");
    expect([code, headers.get("warning")]).toEqual([
      200,
      expect.stringContaining("host: host namespaces"),
    ]);
    expect((await enforce("none")).code).toBe(422);
    expect((await enforce("privileged")).headers.get("warning")).toBeNull();
  });
});
