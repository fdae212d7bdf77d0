// Finds the parts of an input that are accepted, and then have no effect.
import { deepEqual } from "../../api/equal.ts";
import type { KubeObject } from "../../api/object.ts";
import { textsAt, valuesAt } from "../../api/rules/references/references.ts";
import { idOf, type Manifest, podTemplateOf, refOf } from "../model/manifest.ts";
import { listOf, type Problem } from "../model/problem.ts";
import { isHook } from "../plan/gitops.ts";
import { placeInHelmError } from "./helm.ts";

/** Charts keep these for Helm 2, beside what replaces them. */
const FORMER_HOOKS = ["crd-install", "test-failure"];

/** @param log what Helm 3 or 4 wrote to standard error */
export function unknownHookProblems(log: string, chart: string): Problem[] {
  return [...log.matchAll(/skipping unknown hook(?:: |s" hookTypes=)"?([^"\n]*)/g)]
    .map(([, events]) => events!)
    .filter((events) => !FORMER_HOOKS.includes(events))
    .map((events) => ({
      severity: "warning",
      place: placeInHelmError("", chart),
      message: `Helm never creates the objects with the unknown hook "${events}"`,
    }));
}

/** A hook may share its name, because it exists at another time. */
export function duplicateProblems(manifests: readonly Manifest[]): Problem[] {
  const lasting = manifests.filter(({ object }) => object.metadata.name && !isHook(object));
  return [...Map.groupBy(lasting, ({ object }) => idOf(object)).values()]
    .filter(([first, ...others]) => others.some(({ object }) => !deepEqual(object, first!.object)))
    .map((copies) => ({
      severity: "warning",
      object: refOf(copies[0]!.object),
      message: "has several different definitions, of which only one takes effect",
      details: [`in ${listOf(copies.map(({ file }) => file))}`],
    }));
}

/** With such a port, the other probes keep a pod from becoming ready, which is reported as that. */
export function livenessPortProblems(object: KubeObject): Problem[] {
  return valuesAt(podTemplateOf(object), "spec.initContainers|containers").flatMap(({ value }) =>
    textsAt(value, "livenessProbe.httpGet|tcpSocket.port")
      .filter((port) => !textsAt(value, "ports.name").includes(port))
      .map((port) => ({
        severity: "warning",
        object: refOf(object),
        message: `a liveness probe never runs, because its container has no port named "${port}"`,
      })),
  );
}
