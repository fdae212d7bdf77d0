import { expect, test } from "bun:test";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { makePod } from "../../pod/testing.ts";
import { NamespaceMode } from "../../rpc/gen/cri/runtime_pb.ts";
import { containerSecurity, sandboxSecurity } from "./security.ts";

const security = (securityContext?: coreV1.SecurityContext, spec: Partial<coreV1.PodSpec> = {}) =>
  containerSecurity(
    makePod(spec),
    { name: "a", image: "img:1", ...(securityContext ? { securityContext } : {}) },
    { uid: 0 },
    "/seccomp",
  );

test("the kernel's files are masked, unless a container asks for an unmasked /proc", () => {
  // To a runtime an empty list means that nothing is masked.
  for (const context of [
    undefined,
    {},
    { privileged: false },
    { privileged: true },
    { procMount: "Default" as const },
  ]) {
    const { maskedPaths, readonlyPaths } = security(context);
    expect(maskedPaths).toContain("/proc/kcore");
    expect(maskedPaths).toContain("/sys/firmware");
    expect(readonlyPaths).toContain("/proc/sys");
  }
  const unmasked = { procMount: "Unmasked" as const };
  expect(security(unmasked, { hostUsers: false })).toMatchObject({
    maskedPaths: [],
    readonlyPaths: [],
  });
  expect(() => security(unmasked)).toThrow("`hostUsers` must be false to use `Unmasked`");
});

test("a sandbox is privileged for a debug container too", () => {
  const debug = { name: "d", securityContext: { privileged: true } };
  expect(sandboxSecurity(makePod().spec).privileged).toBe(false);
  expect(sandboxSecurity(makePod({ ephemeralContainers: [debug] }).spec).privileged).toBe(true);
});

test("runAsNonRoot rejects a container that would run as root", () => {
  expect(() => security({ runAsNonRoot: true })).toThrow(
    "container has runAsNonRoot and image will run as root",
  );
  expect(() => security({ runAsNonRoot: true, runAsUser: 0 })).toThrow(
    "container's runAsUser breaks non-root policy",
  );
  expect(security({ runAsNonRoot: true, runAsUser: 5 })).toMatchObject({
    runAsUser: { value: 5n },
  });
});

test("a sandbox runs under the runtime's seccomp profile, whichever the pod names", () => {
  const { spec } = makePod({
    securityContext: { seccompProfile: { type: "Localhost", localhostProfile: "strict.json" } },
  });
  expect(sandboxSecurity(spec).seccomp).toEqual(sandboxSecurity(makePod().spec).seccomp);
});

test("a debug container joins its target's PID namespace only where containers have their own", () => {
  const pidOf = (spec: object) => {
    const pod = makePod(spec);
    return containerSecurity(pod, { name: "debug" }, {}, "/seccomp", { targetId: "a" })
      .namespaceOptions?.pid;
  };
  expect([pidOf({}), pidOf({ shareProcessNamespace: true }), pidOf({ hostPID: true })]).toEqual([
    NamespaceMode.TARGET,
    NamespaceMode.POD,
    NamespaceMode.NODE,
  ]);
});

test("an unknown type of seccomp profile does not run unconfined (kubernetes#141958)", () => {
  expect(() => security({ seccompProfile: { type: "Newer" as never } })).toThrow(
    'unsupported seccomp profile type "Newer"',
  );
});
