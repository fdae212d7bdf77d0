/** @jsxImportSource preact */
// A shell in a container.
import { useLayoutEffect, useMemo, useRef, useState } from "preact/hooks";
import type * as core from "../../../api/gen/core/v1.ts";
import { isSimulatedPod } from "../../../api/rules/simulated.ts";
import { useSharedState } from "../client/shared.ts";
import { splitCommand } from "../model/command.ts";
import { terminals } from "../ui/open-work.ts";
import { setQuery, useRoute } from "../ui/route.ts";
import type { TabProps } from "../ui/tab.ts";
import { TerminalSession } from "./terminal-session.ts";

const keyOf = ({ metadata }: core.Pod, container: string): string => `${metadata.uid} ${container}`;

/** Replaces the container's session, if it has one. */
function startSession(pod: core.Pod, container: string, command: string): TerminalSession {
  const key = keyOf(pod, container);
  terminals.value.get(key)?.close?.();
  const session = new TerminalSession(
    pod,
    container,
    command,
    () => terminals.value.get(key) === session && terminals.put(key, undefined),
  );
  terminals.put(key, session);
  return session;
}

export const TerminalTab = ({ object }: TabProps<core.Pod>) =>
  isSimulatedPod(object) ? (
    <p class="notice">
      The pod is simulated, so no container runs. A terminal needs a pod on a real node.
    </p>
  ) : (
    <Shell pod={object} />
  );

function Shell({ pod }: { pod: core.Pod }) {
  const { metadata, spec } = pod;
  const names = [
    ...spec.containers,
    ...(spec.initContainers ?? []).filter(({ restartPolicy }) => restartPolicy === "Always"),
    ...(spec.ephemeralContainers ?? []),
  ].map(({ name }) => name);
  const container =
    useRoute().query.get("container") ??
    metadata.annotations?.["kubectl.kubernetes.io/default-container"] ??
    names[0]!;
  const key = keyOf(pod, container);
  const [restarts, setRestarts] = useState(0);
  const [isUnclosed, setUnclosed] = useState(false);
  const session = useMemo(
    () =>
      (terminals.value.get(key) as TerminalSession | undefined) ?? startSession(pod, container, ""),
    [key, restarts],
  );
  const exitMessage = useSharedState(session.exitMessage);
  const box = useRef<HTMLDivElement>(null);

  useLayoutEffect(() => {
    const unmount = session.mount(box.current!);
    return () => {
      unmount();
      // The user has already seen the session's exit status.
      if (session.exitMessage.value) session.close();
    };
  }, [session]);

  /**
   * The command is deliberately not stored in the URL, so that a crafted link cannot run arbitrary
   * commands.
   */
  const run = (command: string) => {
    const isComplete = splitCommand(command) !== undefined;
    setUnclosed(!isComplete);
    if (!isComplete) return;
    startSession(pod, container, command);
    setRestarts(restarts + 1);
  };
  return (
    <section class="fills">
      <div class="bar">
        <label class="field">
          Container
          <select
            value={container}
            onChange={(event) => setQuery({ container: event.currentTarget.value })}
          >
            {names.map((name) => (
              <option key={name}>{name}</option>
            ))}
          </select>
        </label>
        <label class="field">
          Command
          <input
            type="text"
            key={key}
            defaultValue={session.command}
            placeholder="bash or sh"
            spellcheck={false}
            autocomplete="off"
            onChange={(event) => run(event.currentTarget.value)}
          />
        </label>
        {isUnclosed && <span role="alert">The command ends within a quote or an escape.</span>}
        {exitMessage && (
          <>
            <span role="alert">{exitMessage}</span>
            <button type="button" onClick={() => run(session.command)}>
              Reconnect
            </button>
          </>
        )}
      </div>
      <div ref={box} class="shell" />
    </section>
  );
}
