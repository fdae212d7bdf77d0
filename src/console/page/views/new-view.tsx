/** @jsxImportSource preact */
// The view that stores objects from YAML.
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { plural } from "../../../platform/plural.ts";
import type { Change, CreateResult, Progress } from "../client/create.ts";
import { useKinds } from "../client/discover.ts";
import { useSharedState } from "../client/shared.ts";
import type { Kind } from "../model/kind.ts";
import { DiffView } from "../ui/diff-view.tsx";
import { lazy } from "../ui/lazy.tsx";
import { drafts, toast } from "../ui/open-work.ts";
import { Problems } from "../ui/problems.tsx";
import { linkTo, useNamespace } from "../ui/route.ts";

const Editor = lazy(async () => (await import("../ui/editor.tsx")).Editor);

/** The initial manifest, which ends where the user types the name. */
const skeleton = ({ group, version, kind }: Kind): string =>
  `apiVersion: ${group ? `${group}/` : ""}${version}\nkind: ${kind}\nmetadata:\n  name: `;

const noOutcome: CreateResult = { stored: [], problems: [] };

const Changes = ({ of, onConfirm }: { of: readonly Change[]; onConfirm(): void }) => (
  <section class="card review" aria-label="Review">
    <div class="card-head">
      <strong role="status">{plural(of.length, "object")} to store, once you confirm</strong>
      <button type="button" class="main" onClick={onConfirm}>
        Confirm
      </button>
    </div>
    {of.map(({ title, diff }) => [
      <h2>{`${diff ? "Change" : "Create"} ${title}`}</h2>,
      diff && <DiffView label={title} {...diff} />,
    ])}
  </section>
);

/** @param template the initial YAML, in place of an empty object of the kind */
export function CreateView({ kind, template }: { kind: Kind; template?: string }) {
  const kinds = useKinds();
  const namespace = useNamespace() || "default";
  const draftKey = `new ${kind.id}`;
  const initialText = template ?? skeleton(kind);
  const [text, setText] = useState(() => drafts.value.get(draftKey)?.text ?? initialText);
  const [outcome, setOutcome] = useState({ ...noOutcome, text, namespace });
  const { stored, problems, interruption } = outcome;
  // A review holds only for what it has checked.
  const review =
    outcome.text === text && outcome.namespace === namespace ? outcome.review : undefined;
  /** Set while a check or a write runs. */
  const [progress, setProgress] = useState<string>();
  const isRunning = progress !== undefined;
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
    drafts.put(
      draftKey,
      value.trim() ? { title: `New ${kind.kind}`, link: location.hash, text: value } : undefined,
    );
  };
  // The link of the draft has the namespace.
  useLayoutEffect(() => void (hasDraft && edit(text)), [namespace]);
  const discard = () => {
    drafts.put(draftKey, undefined);
    setText(initialText);
    setOutcome({ ...noOutcome, text, namespace });
  };
  const run = async (act: (progress: Progress) => Promise<CreateResult>) => {
    running.current = new AbortController();
    setProgress("");
    setOutcome({ ...noOutcome, text, namespace });
    const result = await act({ signal: running.current.signal, onProgress: setProgress }).catch(
      ({ message }: Error): CreateResult => ({ ...noOutcome, interruption: message }),
    );
    setOutcome({ ...result, text, namespace });
    setProgress(undefined);
    if (!isShown.current && result.interruption) toast.set({ text: result.interruption });
    if (result.problems.length > 0 || result.interruption || result.review) return;
    // What the user has typed meanwhile stays a draft.
    if (drafts.value.get(draftKey)?.text === text) drafts.put(draftKey, undefined);
    const [only, second] = result.stored;
    if (only && !second && isShown.current)
      location.hash = linkTo(only.kind.id, only.namespace, only.name);
  };
  const apply = () =>
    run(async (progress) => {
      const { createAll } = await import("../client/create.ts");
      return createAll(text, { kinds, namespace, ...progress });
    });
  const marked = review?.cautions ?? problems;
  return (
    <section class="view" aria-labelledby="title">
      <div class="bar">
        <h1 id="title">Create {kind.kind}</h1>
        <span>
          {kind.namespaced ? "in" : "Namespaced objects go to"} the namespace{" "}
          <strong>{namespace}</strong>
        </span>
        <div class="actions">
          <button type="button" disabled={!hasDraft || isRunning} onClick={discard}>
            Discard
          </button>
          <button
            type="button"
            class={review ? undefined : "main"}
            disabled={isRunning}
            onClick={apply}
          >
            Apply
          </button>
        </div>
      </div>
      {isRunning && (
        <p class="bar">
          <button type="button" onClick={() => running.current!.abort()}>
            Stop
          </button>
          <span role="status">{progress}</span>
        </p>
      )}
      {interruption && <p role="alert">{interruption}</p>}
      {stored.length > 0 && (
        <p role="status">
          Applied{" "}
          {stored.map((one, i) => [
            i > 0 && ", ",
            <a
              href={linkTo(one.kind.id, one.namespace, one.name)}
            >{`${one.kind.kind} ${one.name}`}</a>,
            one.namespace && ` in ${one.namespace}`,
            one.deletion && ` (being deleted, and waiting for ${one.deletion})`,
          ])}
          .
        </p>
      )}
      <Problems of={marked} areCautions={review !== undefined} />
      <div class="halves">
        <Editor
          kind={kind}
          label="The objects as YAML"
          value={text}
          problems={marked}
          onChange={edit}
        />
        {review && <Changes of={review.changes} onConfirm={() => run(review.confirm)} />}
      </div>
    </section>
  );
}
