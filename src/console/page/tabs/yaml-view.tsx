/** @jsxImportSource preact */
// The YAML tab, which edits an object and shows the result of a dry run before it applies a change.

import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import { type ApiError, request } from "../client/api.ts";
import { usePermissions } from "../client/permissions.ts";
import { pathOf } from "../model/kind.ts";
import type { Problem } from "../model/manifests.ts";
import { threeWayMerge } from "../model/merge.ts";
import { DiffView } from "../ui/diff-view.tsx";
import { lazy } from "../ui/lazy.tsx";
import { drafts } from "../ui/open-work.ts";
import { Problems } from "../ui/problems.tsx";
import { linkTo, useRoute } from "../ui/route.ts";
import type { TabProps } from "../ui/tab.ts";

const Editor = lazy(async () => (await import("../ui/editor.tsx")).Editor);
const update = { verb: "update" };

const noProblems: readonly Problem[] = [];

const YAML = "application/yaml";

/** managedFields is hidden, because it is longer than the rest of the object. */
const withoutManagedFields = (yaml: string) =>
  yaml.replace(/^ {2}managedFields:\n(?: {2}[- ].*\n)*/m, "");

class InvalidManifestError extends Error {
  readonly problems: readonly Problem[];
  constructor(problems: readonly Problem[]) {
    super(problems.map(({ message }) => message).join("; "));
    this.problems = problems;
  }
}

export function YamlTab({ kind, object }: TabProps) {
  const { name, namespace, resourceVersion } = object.metadata;
  const path = pathOf(kind, namespace, name);
  const [baseYaml, setBaseYaml] = useState(() => drafts.value.get(path)?.baseYaml);
  const [text, setText] = useState(() => drafts.value.get(path)?.text ?? "");
  const [problems, setProblems] = useState(noProblems);
  const { query } = useRoute();
  /** The object that the dry run returned. */
  const [preview, setPreview] = useState<string>();
  const [notice, setNotice] = useState<{ text: string; bad?: boolean }>();
  const forbidden = usePermissions(kind, [update], namespace, name)(update);
  const isChanged = baseYaml !== undefined && text !== baseYaml;

  useLayoutEffect(() => {
    const close = () =>
      confirm(`Discard your changes to ${kind.kind} ${name}?`) && drafts.put(path, undefined);
    const draft = {
      title: `${kind.kind} ${name}`,
      link: linkTo(kind.id, namespace, name, "yaml"),
      text,
      baseYaml,
    };
    drafts.put(path, isChanged ? draft : undefined);
    // While the editor is not shown, the dock offers to discard the edit, as the object may be
    // deleted meanwhile.
    return () =>
      drafts.put(path, isChanged && drafts.value.has(path) ? { ...draft, close } : undefined);
  }, [text, baseYaml]);

  const read = async () =>
    withoutManagedFields(await (await request(path, { accept: YAML })).text());
  const resetEditor = (yaml: string) => {
    setBaseYaml(yaml);
    setText(yaml);
    setPreview(undefined);
  };
  // An update from the server never overwrites the user's edits, including edits that begin while
  // the request is in flight.
  const isDirty = useRef(false);
  isDirty.current = isChanged;
  useEffect(() => {
    if (isChanged) return;
    read().then(
      (yaml) => isDirty.current || resetEditor(yaml),
      (error: ApiError) => setNotice({ text: error.message, bad: true }),
    );
  }, [resourceVersion]);
  const discard = () => runAndShowErrors(async () => resetEditor(await read()));

  const put = async (body: string, dryRun: boolean): Promise<string> => {
    const { parseManifests, problemsOf } = await import("../model/manifests.ts");
    const { manifests, problems } = parseManifests(body);
    const [manifest, second] = manifests;
    // The server would read the first document and ignore the rest.
    if (second)
      problems.push({
        line: second.lineOf("kind"),
        message: "this tab edits one object; create others with Create in a list",
      });
    if (problems.length > 0) throw new InvalidManifestError(problems);
    try {
      const url = `${path}?fieldValidation=Strict${dryRun ? "&dryRun=All" : ""}`;
      return withoutManagedFields(
        await (await request(url, { method: "PUT", type: YAML, accept: YAML, body })).text(),
      );
    } catch (error) {
      const { code } = error as ApiError;
      // Map errors to lines only if the editor's text was sent, because a merged text has different
      // line numbers.
      throw manifest && body === text && (code === 400 || code === 422)
        ? new InvalidManifestError(problemsOf(manifest, error as ApiError))
        : error;
    }
  };
  /** After a conflict, merges the user's edits into the latest version of the object. */
  const mergeWithLatest = async () => {
    const theirs = await read();
    const merged = threeWayMerge(baseYaml!, text, theirs);
    if (merged === undefined)
      throw new Error(
        "The same lines were changed on the server while you were editing. Copy your changes, then discard them to load the current version.",
      );
    const result = await put(merged, true);
    setBaseYaml(theirs);
    setText(merged);
    setPreview(result);
    setNotice({
      text: "The object changed while you were editing. Your change was merged into the new version; review it and apply again.",
    });
  };
  const runAndShowErrors = async (act: () => Promise<void>) => {
    try {
      setNotice(undefined);
      setProblems(noProblems);
      await act().catch((error: ApiError) => {
        if (error.code !== 409) throw error;
        return mergeWithLatest();
      });
    } catch (error) {
      if (error instanceof InvalidManifestError) setProblems(error.problems);
      else setNotice({ text: (error as Error).message, bad: true });
    }
  };
  const previewChanges = () => runAndShowErrors(async () => setPreview(await put(text, true)));
  const apply = () =>
    runAndShowErrors(async () => {
      const result = await put(text, false);
      setBaseYaml(result);
      setText(result);
      setPreview(undefined);
      setNotice({ text: "Applied." });
    });
  const onKeyDown = (event: KeyboardEvent) => {
    if (event.key !== "Enter" || !(event.ctrlKey || event.metaKey) || !isChanged) return;
    event.preventDefault();
    void (preview === undefined ? previewChanges() : apply());
  };
  return (
    <section class="fills" onKeyDown={onKeyDown}>
      <div class="bar">
        <button type="button" disabled={!isChanged} onClick={previewChanges}>
          Review changes
        </button>
        <button type="button" class="main" disabled={preview === undefined} onClick={apply}>
          Apply
        </button>
        <button type="button" disabled={!isChanged} onClick={discard}>
          Discard
        </button>
        <span class="of-keys">
          <kbd>Ctrl</kbd> <kbd>Enter</kbd> to {preview === undefined ? "review" : "apply"}
        </span>
        {forbidden && <span class="busy">{forbidden}</span>}
        {notice && <span role={notice.bad ? "alert" : "status"}>{notice.text}</span>}
      </div>
      <Problems of={problems} />
      <div class="halves">
        <Editor
          kind={kind}
          label={`${name} as YAML`}
          value={text}
          problems={problems}
          autoFocus={query.has("edit")}
          readOnly={!kind.verbs.includes("update") || forbidden !== undefined}
          onChange={(value) => {
            isDirty.current = true;
            setText(value);
            setPreview(undefined);
          }}
        />
        {preview !== undefined && baseYaml !== undefined && (
          <DiffView before={baseYaml} after={preview} />
        )}
      </div>
    </section>
  );
}
