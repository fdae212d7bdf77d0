/** @jsxImportSource preact */
// The YAML tab, which edits an object and shows the result of a dry run before it applies a change.

import { useLayoutEffect, useMemo, useState } from "preact/hooks";
import type { KubeObject } from "../../../api/object.ts";
import { EditError, hasStringData, type Review, reviewEdit, yamlOf } from "../client/edit.ts";
import { usePermissions } from "../client/permissions.ts";
import { pathOf } from "../model/kind.ts";
import type { Problem } from "../model/manifests.ts";
import { DiffView } from "../ui/diff-view.tsx";
import { Editor } from "../ui/editor.tsx";
import { type Draft, drafts } from "../ui/open-work.ts";
import { Problems } from "../ui/problems.tsx";
import { linkTo, useRoute } from "../ui/route.ts";
import type { TabProps } from "../ui/tab.ts";

const update = { verb: "update" };

const noProblems: readonly Problem[] = [];

type Edit = Pick<Draft, "text" | "baseYaml">;

export function YamlTab({ kind, object }: TabProps) {
  const { name, namespace } = object.metadata;
  const path = pathOf(kind, namespace, name);
  const [edit, setEdit] = useState<Edit | undefined>(() => drafts.value.get(path));
  /** The result of Apply is shown until the watch delivers a version after `over`. */
  const [applied, setApplied] = useState<{ over: KubeObject; result: KubeObject }>();
  const latest = applied?.over === object ? applied.result : object;
  const [isDecoded, setDecoded] = useState(() => hasStringData(edit?.baseYaml ?? ""));
  const latestYaml = useMemo(() => yamlOf(latest, isDecoded), [latest, isDecoded]);
  const [reviewed, setReviewed] = useState<{ edit: Edit; review: Review }>();
  const review = reviewed?.edit === edit ? reviewed?.review : undefined;
  const [problems, setProblems] = useState(noProblems);
  const [notice, setNotice] = useState<{ text: string; bad?: boolean }>();
  const [isRunning, setRunning] = useState(false);
  const { query } = useRoute();
  const permissions = usePermissions(kind, [update], namespace, name);
  const forbidden = permissions.refusal(update);

  useLayoutEffect(() => {
    const close = () =>
      confirm(`Discard your changes to ${kind.kind} ${name}?`) && drafts.put(path, undefined);
    const draft = edit && {
      title: `${kind.kind} ${name}`,
      link: linkTo(kind.id, namespace, name, "yaml"),
      text: edit.text,
      baseYaml: edit.baseYaml,
    };
    drafts.put(path, draft);
    // While the editor is not shown, the dock offers to discard the edit, as the object may be
    // deleted meanwhile.
    return () =>
      drafts.put(path, draft && drafts.value.has(path) ? { ...draft, close } : undefined);
  }, [edit]);

  const run = async (act: () => Promise<void> | void) => {
    if (isRunning) return;
    setRunning(true);
    setNotice(undefined);
    setProblems(noProblems);
    try {
      await act();
    } catch (error) {
      setReviewed(undefined);
      if (error instanceof EditError) setProblems(error.problems);
      else setNotice({ text: (error as Error).message, bad: true });
    }
    setRunning(false);
  };
  const reviewChanges = () =>
    run(async () => {
      const review = await reviewEdit(kind, edit!.baseYaml!, edit!.text);
      setReviewed({ edit: edit!, review });
      setProblems(review.cautions);
    });
  const apply = () =>
    run(async () => {
      const { result, message } = await review!.apply();
      setApplied({ over: object, result });
      // What the user has typed meanwhile stays an edit.
      setEdit((now) => (now === edit ? undefined : now));
      setNotice({ text: message });
    });
  const onKeyDown = (event: KeyboardEvent) => {
    if (event.key !== "Enter" || !(event.ctrlKey || event.metaKey) || !edit) return;
    event.preventDefault();
    void (review ? apply() : reviewChanges());
  };
  if (!permissions.isKnown) return null;
  return (
    <section class="fills" onKeyDown={onKeyDown}>
      <div class="bar">
        <button type="button" disabled={!edit} onClick={reviewChanges}>
          Review changes
        </button>
        <button type="button" class="main" disabled={!review} onClick={apply}>
          Apply
        </button>
        <button type="button" disabled={!edit} onClick={() => run(() => setEdit(undefined))}>
          Discard
        </button>
        {kind.id === "secrets" && (
          <button
            type="button"
            disabled={edit !== undefined}
            title={edit && "Apply or discard your changes first"}
            onClick={() => setDecoded(!isDecoded)}
          >
            {isDecoded ? "Show as base64" : "Show as text"}
          </button>
        )}
        <span class="of-keys">
          <kbd>Ctrl</kbd> <kbd>Enter</kbd> to {review ? "apply" : "review"}
        </span>
        {forbidden && <span class="busy">{forbidden}</span>}
        {notice && <span role={notice.bad ? "alert" : "status"}>{notice.text}</span>}
      </div>
      <Problems of={problems} areCautions={review !== undefined} />
      <div class="halves">
        <Editor
          kind={kind}
          label={`${name} as YAML`}
          value={edit?.text ?? latestYaml}
          problems={problems}
          autoFocus={query.has("edit")}
          readOnly={!kind.verbs.includes("update") || forbidden !== undefined}
          onChange={(text) => {
            setNotice(undefined);
            setEdit((before) => {
              const baseYaml = before?.baseYaml ?? latestYaml;
              return text === baseYaml ? undefined : { baseYaml, text };
            });
          }}
        />
        {review && (
          <DiffView
            before={yamlOf(review.before, hasStringData(edit!.text))}
            after={yamlOf(review.after, hasStringData(edit!.text))}
          />
        )}
      </div>
    </section>
  );
}
