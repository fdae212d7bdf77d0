/** @jsxImportSource preact */
// The YAML tab, which edits an object and shows the result of a dry run before it applies a change.
import { useEffect, useRef, useState } from "preact/hooks";
import { type ApiError, request } from "../client/api.ts";
import { usePermissions } from "../client/permissions.ts";
import { pathOf } from "../model/kind.ts";
import { merge } from "../model/merge.ts";
import { DiffView } from "../ui/diff-view.tsx";
import { lazy } from "../ui/lazy.tsx";
import type { TabProps } from "../ui/tab.ts";

const Editor = lazy(async () => (await import("../ui/editor.tsx")).Editor);
const update = { verb: "update" };

const YAML = "application/yaml";

/** managedFields is hidden, because it is longer than the rest of the object. */
const withoutManagedFields = (yaml: string) => yaml.replace(/^ {2}managedFields:\n(?: {2}[- ].*\n)*/m, "");

export function YamlTab({ kind, object }: TabProps) {
  const { name, namespace, resourceVersion } = object.metadata;
  const path = pathOf(kind, namespace, name);
  const [stored, setStored] = useState<string>();
  const [text, setText] = useState("");
  /** The object that the dry run returned. */
  const [preview, setPreview] = useState<string>();
  const [notice, setNotice] = useState<{ text: string; bad?: boolean }>();
  const forbidden = usePermissions(kind, [update], namespace, name)(update);
  const isChanged = stored !== undefined && text !== stored;

  const read = async () => withoutManagedFields(await (await request(path, { accept: YAML })).text());
  const show = (yaml: string) => {
    setStored(yaml);
    setText(yaml);
    setPreview(undefined);
  };
  // An update from the server never overwrites the user's edits, including edits that begin while the request is in flight.
  const touched = useRef(false);
  touched.current = isChanged;
  useEffect(() => {
    if (isChanged) return;
    read().then(
      (yaml) => touched.current || show(yaml),
      (error: ApiError) => setNotice({ text: error.message, bad: true }),
    );
  }, [resourceVersion]);
  const discard = () => attempt(async () => show(await read()));

  const put = async (body: string, dryRun: boolean): Promise<string> => {
    const response = await request(`${path}${dryRun ? "?dryRun=All" : ""}`, { method: "PUT", type: YAML, accept: YAML, body });
    return withoutManagedFields(await response.text());
  };
  /** After a conflict, merges the user's edits into the latest version of the object. */
  const mergeWithLatest = async () => {
    const theirs = await read();
    const merged = merge(stored!, text, theirs);
    if (merged === undefined)
      throw new Error(
        "The same lines were changed on the server while you were editing. Copy your changes, then discard them to load the current version.",
      );
    const result = await put(merged, true);
    setStored(theirs);
    setText(merged);
    setPreview(result);
    setNotice({
      text: "The object changed while you were editing. Your change was merged into the new version; review it and apply again.",
    });
  };
  const attempt = async (act: () => Promise<void>) => {
    try {
      setNotice(undefined);
      await act().catch((error: ApiError) => {
        if (error.code !== 409) throw error;
        return mergeWithLatest();
      });
    } catch (error) {
      setNotice({ text: (error as Error).message, bad: true });
    }
  };
  const check = () => attempt(async () => setPreview(await put(text, true)));
  const apply = () =>
    attempt(async () => {
      const result = await put(text, false);
      setStored(result);
      setText(result);
      setPreview(undefined);
      setNotice({ text: "Applied." });
    });
  const onKeyDown = (event: KeyboardEvent) => {
    if (event.key !== "Enter" || !(event.ctrlKey || event.metaKey) || !isChanged) return;
    event.preventDefault();
    void (preview === undefined ? check() : apply());
  };
  return (
    <section class="fills" onKeyDown={onKeyDown}>
      <div class="bar">
        <button type="button" disabled={!isChanged} onClick={check}>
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
      <div class="halves">
        <Editor
          kind={kind}
          label={`${name} as YAML`}
          value={text}
          readOnly={!kind.verbs.includes("update") || forbidden !== undefined}
          change={(value) => {
            touched.current = true;
            setText(value);
            setPreview(undefined);
          }}
        />
        {preview !== undefined && stored !== undefined && <DiffView before={stored} after={preview} />}
      </div>
    </section>
  );
}
