/** @jsxImportSource preact */
// The view that creates objects from YAML.
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import type { CreatedObject, CreateOptions, CreateResult } from "../client/create.ts";
import { useKinds } from "../client/discover.ts";
import { useSharedState } from "../client/shared.ts";
import type { Kind } from "../model/kind.ts";
import { lazy } from "../ui/lazy.tsx";
import { drafts, toast } from "../ui/open-work.ts";
import { Problems } from "../ui/problems.tsx";
import { linkTo } from "../ui/route.ts";

const Editor = lazy(async () => (await import("../ui/editor.tsx")).Editor);

/** The initial manifest, which ends where the user types the name. */
const skeleton = ({ group, version, kind, namespaced }: Kind, namespace: string) =>
  `apiVersion: ${group ? `${group}/` : ""}${version}
kind: ${kind}
metadata:
${namespaced ? `  namespace: ${namespace}\n` : ""}  name: `;

const emptyOutcome: CreateResult = { created: [], problems: [], unchecked: [] };

/** @param template the initial YAML, in place of an empty object of the kind */
export function CreateView({
  kind,
  namespace,
  template,
}: {
  kind: Kind;
  namespace: string;
  template?: string;
}) {
  const kinds = useKinds();
  const [targetNamespace, setTargetNamespace] = useState(namespace || "default");
  const draftKey = `new ${kind.id}`;
  const initialText = template ?? skeleton(kind, targetNamespace);
  const [text, setText] = useState(() => drafts.value.get(draftKey)?.text ?? initialText);
  const [{ created, problems, unchecked, interruption }, setOutcome] = useState(emptyOutcome);
  const [earlier, setEarlier] = useState<readonly CreatedObject[]>([]);
  const [state, setState] = useState<"running" | "checked">();
  const [lastVerb, setLastVerb] = useState<CreateOptions["verb"]>();
  const [progress, setProgress] = useState("");
  const running = useRef<AbortController>(undefined);
  const isShown = useRef(true);
  // Leaving the view stops the work, so that nothing is created out of sight.
  useLayoutEffect(
    () => () => {
      isShown.current = false;
      running.current?.abort();
    },
    [],
  );
  const hasDraft = useSharedState(drafts).has(draftKey);

  const edit = (value: string) => {
    setText(value);
    setState((before) => (before === "checked" ? undefined : before));
    drafts.put(
      draftKey,
      value.trim() ? { title: `New ${kind.kind}`, link: location.hash, text: value } : undefined,
    );
  };
  const discard = () => {
    drafts.put(draftKey, undefined);
    setText(initialText);
    setOutcome(emptyOutcome);
  };
  const submit = async (verb: CreateOptions["verb"], dryRun: boolean) => {
    running.current = new AbortController();
    const { signal } = running.current;
    setProgress("");
    setLastVerb(verb);
    setState("running");
    setOutcome(emptyOutcome);
    const outcome = await import("../client/create.ts")
      .then(({ createAll }) =>
        createAll(text, {
          kinds,
          namespace: targetNamespace,
          verb,
          dryRun,
          earlier,
          signal,
          onProgress: setProgress,
        }),
      )
      .catch(
        ({ message }: Error): CreateResult => ({
          ...emptyOutcome,
          interruption: message,
        }),
      );
    setOutcome(outcome);
    const isComplete = outcome.problems.length === 0 && !outcome.interruption;
    setState(dryRun && isComplete ? "checked" : undefined);
    if (dryRun) return;
    setEarlier(isComplete ? [] : [...earlier, ...outcome.created]);
    if (!isShown.current && outcome.interruption) toast.set({ text: outcome.interruption });
    if (!isComplete) return;
    // What the user has typed meanwhile stays a draft.
    if (drafts.value.get(draftKey)?.text === text) drafts.put(draftKey, undefined);
    const [only, second] = outcome.created;
    if (only && !second && isShown.current)
      location.hash = linkTo(only.kind.id, only.namespace, only.name);
  };
  return (
    <section class="view" aria-labelledby="title">
      <div class="bar">
        <h1 id="title">Create {kind.kind}</h1>
        {kind.namespaced && (
          <label class="field">
            Namespace
            <input
              type="text"
              value={targetNamespace}
              spellcheck={false}
              onChange={({ currentTarget: { value } }) => {
                (hasDraft ? edit : setText)(
                  text.replace(`\n  namespace: ${targetNamespace}\n`, `\n  namespace: ${value}\n`),
                );
                setTargetNamespace(value);
                setState((before) => (before === "checked" ? undefined : before));
              }}
            />
          </label>
        )}
        <div class="actions">
          <button type="button" disabled={!hasDraft || state === "running"} onClick={discard}>
            Discard
          </button>
          <button
            type="button"
            disabled={state === "running"}
            onClick={() => submit("apply", true)}
          >
            Dry run
          </button>
          <button
            type="button"
            disabled={state === "running"}
            onClick={() => submit("create", false)}
          >
            Create
          </button>
          <button
            type="button"
            class="main"
            title={
              state === "running" ? undefined : "Create the objects, or update those that exist"
            }
            disabled={state === "running"}
            onClick={() => submit("apply", false)}
          >
            Apply
          </button>
        </div>
      </div>
      {state === "running" && (
        <p class="bar">
          <button type="button" onClick={() => running.current!.abort()}>
            Stop
          </button>
          <span role="status">{progress}</span>
        </p>
      )}
      {interruption && <p role="alert">{interruption}</p>}
      {state === "checked" && (
        <p role="status">
          The dry run succeeded.
          {unchecked.length > 0 &&
            ` Not fully checked, as they need an earlier object to exist: ${unchecked.join(", ")}.`}
        </p>
      )}
      {created.length > 0 && (
        <p role="status">
          {lastVerb === "apply" ? "Applied" : "Created"}{" "}
          {created.map((one, i) => [
            i > 0 && ", ",
            <a
              href={linkTo(one.kind.id, one.namespace, one.name)}
            >{`${one.kind.kind} ${one.name}`}</a>,
            one.deletion && ` (being deleted, and waiting for ${one.deletion})`,
          ])}
          .
        </p>
      )}
      <Problems of={problems} />
      <div class="halves">
        <Editor
          kind={kind}
          label="The objects as YAML"
          value={text}
          problems={problems}
          onChange={edit}
        />
      </div>
    </section>
  );
}
