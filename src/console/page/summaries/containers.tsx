/** @jsxImportSource preact */
// The containers and volumes of a pod or a pod template.
import type { ComponentChildren } from "preact";
import type * as core from "../../../api/gen/core/v1.ts";
import type { Health } from "../model/health.ts";
import type { Reference } from "../model/kind.ts";
import { envFromReferences, envVarReferences, volumeReferences } from "../model/references.ts";
import {
  Badge,
  Card,
  chips,
  Fields,
  keyValueChips,
  ObjectLink,
  onePerLine,
  TableCard,
  timeAgo,
} from "../ui/parts.tsx";

const links = (
  references: readonly Reference[],
  namespace: string | undefined,
): ComponentChildren[] =>
  references.map((to) => <ObjectLink to={to} namespace={namespace} withKind />);

function renderEnvVar(one: core.EnvVar, namespace: string | undefined): ComponentChildren {
  const { configMapKeyRef, secretKeyRef, fieldRef, resourceFieldRef, fileKeyRef } =
    one.valueFrom ?? {};
  if (!one.valueFrom) return <code>{`${one.name}=${one.value ?? ""}`}</code>;
  const key = (configMapKeyRef ?? secretKeyRef ?? fileKeyRef)?.key;
  return (
    <>
      <code>{one.name}</code> <small>from</small> {links(envVarReferences(one), namespace)}{" "}
      <small>{key ? `key ${key}` : (fieldRef?.fieldPath ?? resourceFieldRef?.resource)}</small>
    </>
  );
}

function renderProbe(one: core.Probe | undefined): ComponentChildren {
  if (!one) return undefined;
  const { httpGet, tcpSocket, grpc, exec, periodSeconds = 10 } = one;
  const action = httpGet
    ? `GET :${httpGet.port}${httpGet.path ?? "/"}`
    : tcpSocket
      ? `TCP :${tcpSocket.port}`
      : grpc
        ? `gRPC :${grpc.port}`
        : exec?.command?.join(" ");
  return (
    <>
      <code>{action}</code> <small>every {periodSeconds}s</small>
    </>
  );
}

function stateOf({ state = {}, ready }: core.ContainerStatus, isFailing: boolean): Health {
  const { running, waiting, terminated } = state;
  if (terminated)
    return {
      label: `${terminated.reason ?? "Terminated"} (${terminated.exitCode})`,
      tone: terminated.exitCode === 0 ? undefined : "bad",
    };
  if (running)
    return { label: ready ? "Running" : "Not ready", tone: ready && !isFailing ? "good" : "busy" };
  return { label: waiting?.reason ?? "Waiting", tone: isFailing ? "bad" : "busy" };
}

interface Props {
  spec: core.PodSpec;
  namespace: string | undefined;
  /** The pod's status. A template has none. */
  status?: core.PodStatus;
  /** The names of the failing containers. */
  failing?: readonly string[];
}

export function Containers({ spec, namespace, status: pod, failing = [] }: Props) {
  const statuses = [
    ...(pod?.initContainerStatuses ?? []),
    ...(pod?.containerStatuses ?? []),
    ...(pod?.ephemeralContainerStatuses ?? []),
  ];
  const card = (role: string, container: core.Container) => {
    const {
      name,
      image,
      command = [],
      args = [],
      ports,
      resources,
      env = [],
      envFrom = [],
      volumeMounts,
    } = container;
    const status = statuses.find((one) => one.name === name);
    const last = status?.lastState?.terminated;
    const words = [...command, ...args].map((word) => (/\s/.test(word) ? `'${word}'` : word));
    return (
      <Card
        key={name}
        title={`${role} ${name}`}
        aside={status && <Badge of={stateOf(status, failing.includes(name))} />}
      >
        <Fields
          of={[
            ["Image", <code>{image}</code>],
            [
              command.length > 0 ? "Command" : "Arguments",
              words.length > 0 && <code>{words.join(" ")}</code>,
            ],
            ["Started", timeAgo((status?.state?.running ?? status?.state?.terminated)?.startedAt)],
            ["Restarts", status?.restartCount || undefined],
            [
              "Last exit",
              last && [`Code ${last.exitCode} (${last.reason}), `, timeAgo(last.finishedAt)],
            ],
            [
              "Ports",
              chips(
                ports?.map(
                  (port) =>
                    `${port.name ? `${port.name} ` : ""}${port.containerPort}/${port.protocol ?? "TCP"}`,
                ),
              ),
            ],
            ["Requests", keyValueChips(resources?.requests)],
            ["Limits", keyValueChips(resources?.limits)],
            [
              "Environment",
              onePerLine([
                ...links(envFrom.flatMap(envFromReferences), namespace),
                ...env.map((one) => renderEnvVar(one, namespace)),
              ]),
            ],
            [
              "Mounts",
              onePerLine(
                volumeMounts?.map((mount) => (
                  <>
                    <code>{mount.mountPath}</code>{" "}
                    <small>{`from ${mount.name}${mount.readOnly ? ", read-only" : ""}`}</small>
                  </>
                )),
              ),
            ],
            ["Startup probe", renderProbe(container.startupProbe)],
            ["Readiness probe", renderProbe(container.readinessProbe)],
            ["Liveness probe", renderProbe(container.livenessProbe)],
            ["Security context", keyValueChips(container.securityContext)],
          ]}
        />
      </Card>
    );
  };
  return (
    <>
      {spec.initContainers?.map((one) =>
        card(one.restartPolicy === "Always" ? "Sidecar" : "Init container", one),
      )}
      {spec.containers.map((one) => card("Container", one))}
      {spec.ephemeralContainers?.map((one) => card("Ephemeral container", one))}
      <TableCard
        title="Volumes"
        columns={["Name", "Type", "Source"]}
        rows={(spec.volumes ?? []).map((volume) => [
          volume.name,
          Object.keys(volume).find((key) => key !== "name"),
          volume.hostPath?.path ??
            volume.csi?.driver ??
            volume.image?.reference ??
            onePerLine(links(volumeReferences(volume), namespace)),
        ])}
      />
    </>
  );
}
