/** @jsxImportSource preact */
// The view that creates an object from YAML.
import { useState } from "preact/hooks";
import type { KubeObject } from "../../../api/object.ts";
import { type ApiError, getJson } from "../client/api.ts";
import { type Kind, pathOf } from "../model/kind.ts";
import { lazy } from "../ui/lazy.tsx";
import { linkTo } from "../ui/route.ts";

const Editor = lazy(async () => (await import("../ui/editor.tsx")).Editor);

/** The initial manifest, which ends where the user types the name. */
const skeleton = ({ group, version, kind, namespaced }: Kind, namespace: string) =>
  `apiVersion: ${group ? `${group}/` : ""}${version}
kind: ${kind}
metadata:
${namespaced ? `  namespace: ${namespace}\n` : ""}  name: `;

export function NewView({ kind, namespace }: { kind: Kind; namespace: string }) {
  const [targetNamespace, setTargetNamespace] = useState(namespace || "default");
  const [text, setText] = useState(() => skeleton(kind, targetNamespace));
  const [notice, setNotice] = useState<{ text: string; bad?: boolean }>();

  const post = async (dryRun: boolean) => {
    try {
      const path = `${pathOf(kind, targetNamespace)}${dryRun ? "?dryRun=All" : ""}`;
      const { metadata } = await getJson<KubeObject>(path, { method: "POST", type: "application/yaml", body: text });
      if (dryRun) setNotice({ text: "The dry run succeeded." });
      else location.hash = linkTo(kind.id, metadata.namespace, metadata.name);
    } catch (error) {
      setNotice({ text: (error as ApiError).message, bad: true });
    }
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
                setText(text.replace(`\n  namespace: ${targetNamespace}\n`, `\n  namespace: ${value}\n`));
                setTargetNamespace(value);
              }}
            />
          </label>
        )}
        <div class="actions">
          <button type="button" onClick={() => post(true)}>
            Dry run
          </button>
          <button type="button" class="main" onClick={() => post(false)}>
            Create
          </button>
        </div>
      </div>
      {notice && <p role={notice.bad ? "alert" : "status"}>{notice.text}</p>}
      <div class="halves">
        <Editor kind={kind} label="The object as YAML" value={text} change={setText} />
      </div>
    </section>
  );
}
