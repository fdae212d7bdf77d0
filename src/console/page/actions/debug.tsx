/** @jsxImportSource preact */
// `kubectl debug`: an ephemeral container, for a pod whose own image has no shell or tools.
import { useState } from "preact/hooks";
import type * as core from "../../../api/gen/core/v1.ts";
import { getJson, pause } from "../client/api.ts";
import { patch } from "../client/write.ts";
import { linkTo, withQuery } from "../ui/route.ts";
import { type ActionProps, objectPath } from "./action.ts";
import { Confirm } from "./dialog.tsx";

const IMAGE_KEY = "kubun-debug-image";
/** Milliseconds. */
const POLL_PERIOD = 300;

/** Waits until the container runs. Throws with the reason if it cannot start. */
async function untilRunning(path: string, name: string, signal: AbortSignal): Promise<void> {
  for (;;) {
    const { status } = await getJson<core.Pod>(path, { signal });
    const { running, waiting, terminated } =
      status?.ephemeralContainerStatuses?.find((one) => one.name === name)?.state ?? {};
    if (running) return;
    if (terminated)
      throw new Error(
        `${name} exited with code ${terminated.exitCode}. ${terminated.message ?? "Its image needs a shell as its command."}`,
      );
    if (/Err|BackOff|Invalid/.test(waiting?.reason ?? ""))
      throw new Error(`${name} cannot start: ${waiting!.message ?? waiting!.reason}`);
    await pause(POLL_PERIOD);
  }
}

export function Debug(action: ActionProps<core.Pod>) {
  const { metadata, spec } = action.object;
  const [image, setImage] = useState(() => localStorage.getItem(IMAGE_KEY) ?? "busybox");
  const [target, setTarget] = useState(spec.containers[0]!.name);
  const [isStarting, setStarting] = useState(false);
  const run = async (signal: AbortSignal) => {
    const name = `debugger-${Math.random().toString(36).slice(2, 7)}`;
    const container = {
      name,
      image: image.trim(),
      stdin: true,
      tty: true,
      ...(target && { targetContainerName: target }),
    };
    await patch(
      objectPath(action),
      { type: "strategic-merge", body: { spec: { ephemeralContainers: [container] } } },
      { reviewed: action.object, suffix: "/ephemeralcontainers" },
    );
    setStarting(true);
    await untilRunning(objectPath(action), name, signal).finally(() => setStarting(false));
    localStorage.setItem(IMAGE_KEY, container.image);
    location.hash = withQuery(linkTo("pods", metadata.namespace, metadata.name, "terminal"), {
      container: name,
    });
    return `Started ${name}.`;
  };
  return (
    <Confirm action={action} run={run}>
      <p>
        An ephemeral container is added, and a terminal opens in it. It stays until the pod is
        deleted.
      </p>
      <label class="field">
        Image
        <input
          type="text"
          required
          spellcheck={false}
          value={image}
          onInput={(event) => setImage(event.currentTarget.value)}
        />
      </label>
      <label class="field">
        Share the processes of
        <select value={target} onChange={(event) => setTarget(event.currentTarget.value)}>
          {spec.containers.map(({ name }) => (
            <option key={name}>{name}</option>
          ))}
          <option value="">No container</option>
        </select>
      </label>
      {isStarting && <p role="status">Waiting for the container to start …</p>}
    </Confirm>
  );
}
