/** @jsxImportSource preact */
// An object as YAML, to be changed: what the cluster would make of a change is
// shown before it is made.
import { useEffect, useRef, useState } from "preact/hooks";
import { type ApiError, request } from "../client/api.ts";
import { usePermissions } from "../client/permissions.ts";
import { pathOf } from "../model/kind.ts";
import { merge } from "../model/merge.ts";
import { Difference } from "../ui/difference.tsx";
import { later } from "../ui/later.tsx";
import type { TabProps } from "../ui/tab.ts";

const Editor = later(async () => (await import("../ui/editor.tsx")).Editor);
const update = { verb: "update" };

const YAML = "application/yaml";

/** Who set which field takes more lines than the fields. */
const withoutManagers = (yaml: string) => yaml.replace(/^ {2}managedFields:\n(?: {2}[- ].*\n)*/m, "");

export function YamlTab({ kind, object }: TabProps) {
  const { name, namespace, resourceVersion } = object.metadata;
  const path = pathOf(kind, namespace, name);
  const [stored, setStored] = useState<string>();
  const [text, setText] = useState("");
  /** What the text would make of the object. */
  const [planned, setPlanned] = useState<string>();
  const [said, setSaid] = useState<{ text: string; bad?: boolean }>();
  const forbidden = usePermissions(kind, [update], namespace, name)(update);
  const isChanged = stored !== undefined && text !== stored;

  const read = async () => withoutManagers(await (await request(path, { accept: YAML })).text());
  const show = (yaml: string) => {
    setStored(yaml);
    setText(yaml);
    setPlanned(undefined);
  };
  // What somebody is writing stays, whatever happens to the object, and also what they begin to write while it is read.
  const touched = useRef(false);
  touched.current = isChanged;
  useEffect(() => {
    if (isChanged) return;
    read().then(
      (yaml) => touched.current || show(yaml),
      (error: ApiError) => setSaid({ text: error.message, bad: true }),
    );
  }, [resourceVersion]);
  const discard = () => attempt(async () => show(await read()));

  const put = async (body: string, isTrial: boolean): Promise<string> => {
    const answer = await request(`${path}${isTrial ? "?dryRun=All" : ""}`, { method: "PUT", type: YAML, accept: YAML, body });
    return withoutManagers(await answer.text());
  };
  /** Puts the change on top of what others have made of the object meanwhile. */
  const catchUp = async () => {
    const theirs = await read();
    const both = merge(stored!, text, theirs);
    if (both === undefined)
      throw new Error(
        "The same lines were changed on the server while you were editing. Copy your changes, then discard them to load the current version.",
      );
    const made = await put(both, true);
    setStored(theirs);
    setText(both);
    setPlanned(made);
    setSaid({ text: "The object changed while you were editing. Your change was merged into the new version; review it and apply again." });
  };
  const attempt = async (act: () => Promise<void>) => {
    try {
      setSaid(undefined);
      await act().catch((error: ApiError) => {
        if (error.code !== 409) throw error;
        return catchUp();
      });
    } catch (error) {
      setSaid({ text: (error as Error).message, bad: true });
    }
  };
  const check = () => attempt(async () => setPlanned(await put(text, true)));
  const apply = () =>
    attempt(async () => {
      const made = await put(text, false);
      setStored(made);
      setText(made);
      setPlanned(undefined);
      setSaid({ text: "Applied." });
    });
  const pressed = (event: KeyboardEvent) => {
    if (event.key !== "Enter" || !(event.ctrlKey || event.metaKey) || !isChanged) return;
    event.preventDefault();
    void (planned === undefined ? check() : apply());
  };
  return (
    <section class="fills" onKeyDown={pressed}>
      <div class="bar">
        <button type="button" disabled={!isChanged} onClick={check}>
          Review changes
        </button>
        <button type="button" class="main" disabled={planned === undefined} onClick={apply}>
          Apply
        </button>
        <button type="button" disabled={!isChanged} onClick={discard}>
          Discard
        </button>
        <span class="of-keys">
          <kbd>Ctrl</kbd> <kbd>Enter</kbd> to {planned === undefined ? "review" : "apply"}
        </span>
        {forbidden && <span class="busy">{forbidden}</span>}
        {said && <span role={said.bad ? "alert" : "status"}>{said.text}</span>}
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
            setPlanned(undefined);
          }}
        />
        {planned !== undefined && stored !== undefined && <Difference before={stored} after={planned} />}
      </div>
    </section>
  );
}
