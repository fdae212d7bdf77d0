/** @jsxImportSource preact */
// `kubectl port-forward` to a pod or a Service.
import { useState } from "preact/hooks";
import type * as core from "../../../api/gen/core/v1.ts";
import { startForward } from "../client/forwards.ts";
import type { ActionProps } from "./action.ts";
import { Confirm } from "./dialog.tsx";

const isTcp = ({ protocol = "TCP" }: { protocol?: string }): boolean => protocol === "TCP";

export function Forward(action: ActionProps<core.Pod | core.Service>) {
  const { kind, object } = action;
  const { namespace = "", name = "" } = object.metadata;
  const service = kind.id === "services" ? (object as core.Service) : undefined;
  const declared = service
    ? (service.spec?.ports ?? []).filter(isTcp).map(({ port }) => port)
    : (object as core.Pod).spec.containers.flatMap(({ ports = [] }) =>
        ports.filter(isTcp).map(({ containerPort }) => containerPort),
      );
  const [port, setPort] = useState(String(declared[0] ?? ""));
  const [local, setLocal] = useState("");
  const run = async () => {
    const { localPort } = await startForward({
      namespace,
      [service ? "service" : "pod"]: name,
      port: Number(port),
      localPort: local ? Number(local) : undefined,
    });
    return `Forwarding 127.0.0.1:${localPort} to ${name}:${port}.`;
  };
  const portField = { type: "number", min: 1, max: 65_535 } as const;
  return (
    <Confirm action={action} run={run}>
      <label class="field">
        Port
        <input
          {...portField}
          name="port"
          required
          list="ports"
          value={port}
          onInput={(event) => setPort(event.currentTarget.value)}
        />
        <datalist id="ports">
          {declared.map((one) => (
            <option key={one} value={one} />
          ))}
        </datalist>
      </label>
      <label class="field">
        Local port
        <input
          {...portField}
          name="local"
          placeholder="Automatic"
          value={local}
          onInput={(event) => setLocal(event.currentTarget.value)}
        />
      </label>
      <p>
        <code>kubun console</code> listens on 127.0.0.1 until you stop it or the command exits.
        Every user of that machine can connect.
      </p>
    </Confirm>
  );
}
