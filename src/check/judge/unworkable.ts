// Finds the objects that the API server accepts, and that cannot do what they are there for.
import type * as core from "../../api/gen/core/v1.ts";
import builtinKinds from "../../api/gen/kinds.json" with { type: "json" };
import type { KubeObject } from "../../api/object.ts";
import { argumentsOf, wordsIn } from "../../api/rules/references/arguments.ts";
import { CONTAINERS } from "../../api/rules/references/fields.ts";
import type { Selection } from "../../api/rules/references/graph.ts";
import { dataOf } from "../../api/rules/references/objects.ts";
import { referencesOf, textsAt, valuesAt } from "../../api/rules/references/references.ts";
import {
  CRD,
  groupOf,
  idOf,
  idOfRef,
  isKind,
  podTemplateOf,
  refOf,
  textsIn,
  titleOf,
} from "../model/manifest.ts";
import { listOf, type Problem } from "../model/problem.ts";
import { isBuiltinGroup } from "../plan/kinds.ts";
import { monitorProblems } from "./monitors.ts";
import type { ReleaseGraph } from "./references.ts";

const warn = (object: KubeObject, message: string, field?: string): Problem => ({
  severity: "warning",
  object: refOf(object),
  field,
  message,
});

const containersOf = (object: KubeObject): core.Container[] =>
  valuesAt(podTemplateOf(object), `spec.${CONTAINERS}`).flatMap(
    ({ value }) => (value as core.Container | null) ?? [],
  );

const portsOf = (object: KubeObject): unknown[] =>
  valuesAt(podTemplateOf(object), `spec.${CONTAINERS}.ports.containerPort`).map(
    ({ value }) => value,
  );

/** @param isConfigured whether a configuration file has a number, so that a program may listen there */
function probeProblems(object: KubeObject, isConfigured: (port: string) => boolean): Problem[] {
  const declared = portsOf(object);
  const isMentioned = (port: string): boolean =>
    argumentsOf(object).includes(port) || isConfigured(port);
  return containersOf(object).flatMap((container) =>
    ["liveness", "readiness", "startup"].flatMap((type) =>
      valuesAt(container, `${type}Probe.httpGet|tcpSocket|grpc.port`).flatMap(
        ({ value: port, parent }) => {
          if (typeof port === "string")
            return textsAt(container, "ports.name").includes(port)
              ? []
              : warn(
                  object,
                  `a ${type} probe never runs, because its container has no port named "${port}"`,
                );
          // A program with several ports often has one more for its health, which it does not declare.
          const mayListen =
            (new Set(declared).size > 1 && port !== 80) ||
            !container.ports?.length ||
            parent.host ||
            declared.includes(port) ||
            isMentioned(String(port));
          return mayListen
            ? []
            : warn(
                object,
                `a probe uses port ${port}, and its pod declares only ${listOf(declared.map(String))}`,
              );
        },
      ),
    ),
  );
}

/** The kubelet expands `$(NAME)` only from earlier variables, and from `envFrom`. */
function variableOrderProblems(object: KubeObject): Problem[] {
  return containersOf(object)
    .filter(({ envFrom }) => !envFrom?.length)
    .flatMap((container) => {
      const variables = valuesAt(container, "env.name");
      const names = variables.map(({ value }) => value);
      return variables.flatMap(({ value: name, parent }, index) =>
        [...String(parent.value).matchAll(/\$\$|\$\(([^)]+)\)/g)]
          .filter(([, used]) => names.indexOf(used) > index)
          .map(([text]) =>
            warn(
              object,
              `the variable ${name} uses ${text} before that is defined, so it is not expanded`,
            ),
          ),
      );
    });
}

/** Go's `printf` writes its errors into its result. The message leaves out the value in them. */
function formatProblems(object: KubeObject): Problem[] {
  if (isKind(object, CRD)) return [];
  return textsIn(object).flatMap(({ field, text }) => {
    const [found] = /%![a-z]?\((?:<nil>|MISSING|EXTRA|[\w.]+(?==))|^<nil>$/.exec(text) ?? [];
    const shown = found?.startsWith("%") ? `${found})` : found;
    return shown
      ? warn(object, `${field} has ${shown}, which a template printed in place of a value`, field)
      : [];
  });
}

const kindsByResource = Map.groupBy(builtinKinds, ({ plural }) => plural);

function roleProblems(role: KubeObject): Problem[] {
  if (groupOf(role) !== "rbac.authorization.k8s.io") return [];
  const grants = valuesAt(role, "rules").flatMap(({ field, value: rule }) => {
    const groups = valuesAt(rule, "apiGroups").map(({ value }) => String(value));
    return textsAt(rule, "resources").map((name) => ({
      field,
      groups,
      resource: name.split("/")[0]!,
    }));
  });
  // Roles often have a second rule for the group that a resource was in long ago.
  return [...Map.groupBy(grants, ({ resource }) => resource)].flatMap(([resource, same]) => {
    const right = kindsByResource.get(resource)?.map(({ group }) => group);
    const groups = same.flatMap((grant) => grant.groups);
    const mayServe = (group: string): boolean =>
      group === "*" || right!.includes(group) || !isBuiltinGroup(group);
    if (!right || groups.some(mayServe)) return [];
    const message = `grants nothing on ${resource}, which are in the API group "${right[0]}" and not in "${groups[0]}"`;
    return warn(role, message, same[0]!.field);
  });
}

/** A pod without a named port gets no traffic for it. With a number, every pod does. */
function strayPodProblems({ source, objects }: Selection): Problem[] {
  const targets = valuesAt(source, "spec.ports.targetPort").map(({ value }) => value);
  const workloads = objects.filter((object) => groupOf(object) === "apps");
  const port = targets.find((each) =>
    workloads.some((workload) => portsOf(workload).includes(each)),
  );
  if (port === undefined || textsAt(source, "spec.clusterIP").includes("None")) return [];
  return workloads
    .filter((each) => !portsOf(each).includes(port) && !argumentsOf(each).includes(String(port)))
    .map((each) =>
      warn(
        source,
        `also selects the pods of ${titleOf(refOf(each))}, which do not declare port ${port}`,
        "spec.selector",
      ),
    );
}

export function unworkableProblems({ objects, selections }: ReleaseGraph): Problem[] {
  let configured: Set<string> | undefined;
  const isConfigured = (port: string): boolean => {
    configured ??= new Set(
      objects.filter((each) => isKind(each, "/ConfigMap")).flatMap((each) => wordsIn(dataOf(each))),
    );
    return configured.has(port);
  };
  return [
    ...objects.flatMap((object) => [
      ...probeProblems(object, isConfigured),
      ...variableOrderProblems(object),
      ...formatProblems(object),
      ...roleProblems(object),
    ]),
    ...selections.flatMap(strayPodProblems),
    ...monitorProblems(objects),
  ];
}

/** @param pods those of each workload, to which a LimitRange may have added requests */
export function autoscalerProblems(
  objects: readonly KubeObject[],
  pods: ReadonlyMap<KubeObject, readonly core.Pod[]>,
): Problem[] {
  const specs = new Map([...pods].map(([workload, own]) => [idOf(workload), own[0]!.spec]));
  return objects
    .filter((object) => isKind(object, "autoscaling/HorizontalPodAutoscaler"))
    .flatMap((autoscaler) => {
      const spec = referencesOf(autoscaler)
        .map(({ target }) => specs.get(idOfRef(target)))
        .find(Boolean);
      const resources = valuesAt(autoscaler, "spec.metrics.resource")
        .filter(({ value }) => textsAt(value, "target.type").includes("Utilization"))
        .flatMap(({ value }) => textsAt(value, "name"));
      if (valuesAt(autoscaler, "spec.targetCPUUtilizationPercentage").length > 0)
        resources.push("cpu");
      return resources.flatMap((resource) => {
        const lacking = spec?.containers.find((each) => !each.resources?.requests?.[resource]);
        if (!lacking || spec?.resources?.requests?.[resource]) return [];
        return warn(
          autoscaler,
          `cannot compute the utilization of ${resource}, because the container ${lacking.name} requests none`,
        );
      });
    });
}
