/** @jsxImportSource preact */
// The dialog that searches for a kind by name.
import { useEffect, useRef, useState } from "preact/hooks";
import { type Kind, titleOf } from "./model/kind.ts";
import { listLink, useNamespace } from "./ui/route.ts";

/** Returns the matching kinds, best first: short names, then prefix matches, then substring matches. */
function matchingKinds(kinds: readonly Kind[], text: string): Kind[] {
  const wanted = text.trim().toLowerCase();
  const rank = ({ id, kind, shortNames }: Kind) => {
    if (shortNames.includes(wanted)) return 0;
    if (id.startsWith(wanted)) return 1;
    return `${id} ${kind.toLowerCase()}`.includes(wanted) ? 2 : 3;
  };
  return kinds.filter((kind) => rank(kind) < 3).sort((a, b) => rank(a) - rank(b));
}

export function KindDialog({ kinds, close }: { kinds: readonly Kind[]; close(): void }) {
  const dialog = useRef<HTMLDialogElement>(null);
  const namespace = useNamespace();
  const [text, setText] = useState("");
  const [selected, setSelected] = useState(0);
  const found = matchingKinds(kinds, text);

  useEffect(() => dialog.current!.showModal(), []);
  useEffect(() => document.getElementById(`kind-${selected}`)?.scrollIntoView({ block: "nearest" }), [selected]);

  const open = (kind: Kind | undefined) => {
    if (!kind) return;
    location.hash = listLink(kind, namespace);
    dialog.current!.close();
  };
  const onKeyDown = (event: KeyboardEvent & { currentTarget: HTMLInputElement }) => {
    if (event.key === "ArrowDown") setSelected(Math.min(found.length - 1, selected + 1));
    else if (event.key === "ArrowUp") setSelected(Math.max(0, selected - 1));
    else if (event.key === "Enter") {
      // If the user types fast, the input's value is newer than the rendered list.
      const { value } = event.currentTarget;
      open(value === text ? found[selected] : matchingKinds(kinds, value)[0]);
    } else return;
    event.preventDefault();
  };
  return (
    <dialog ref={dialog} onClose={close} class="finder" aria-label="Go to a kind">
      <input
        type="text"
        role="combobox"
        aria-label="Kind"
        aria-expanded="true"
        aria-controls="kinds"
        aria-activedescendant={found[selected] && `kind-${selected}`}
        placeholder="Kind or short name: po, deploy, …"
        autocomplete="off"
        spellcheck={false}
        value={text}
        onInput={(event) => {
          setText(event.currentTarget.value);
          setSelected(0);
        }}
        onKeyDown={onKeyDown}
      />
      <ul id="kinds" role="listbox" tabIndex={0} aria-label="Matching kinds">
        {found.map((kind, i) => (
          <li key={kind.id} id={`kind-${i}`} role="option" aria-selected={i === selected} onClick={() => open(kind)}>
            {titleOf(kind)} <small>{kind.group || "core"}</small>
          </li>
        ))}
      </ul>
      {found.length === 0 && <p>No kind matches.</p>}
    </dialog>
  );
}
