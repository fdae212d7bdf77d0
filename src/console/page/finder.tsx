/** @jsxImportSource preact */
// The dialog that searches for kinds and objects by name.
import { useEffect, useLayoutEffect, useMemo, useRef, useState } from "preact/hooks";
import { pause } from "./client/api.ts";
import { listNames, MAX_NAMES } from "./client/names.ts";
import { useLoaded } from "./client/objects.ts";
import { type Kind, titleOf } from "./model/kind.ts";
import { isBestPossible, type Match, search } from "./model/search.ts";
import { linkTo, listLink, useNamespace } from "./ui/route.ts";

const MAX_SHOWN = 100;
/**
 * Milliseconds of typing before the objects are listed. Going to a kind by its short name usually
 * takes less.
 */
const LIST_DELAY = 300;

export function Finder({ kinds, close }: { kinds: readonly Kind[]; close(): void }) {
  const dialog = useRef<HTMLDialogElement>(null);
  const namespace = useNamespace();
  const [text, setText] = useState("");
  const [selected, setSelected] = useState(0);
  /** Enter was pressed, perhaps before the objects were listed. */
  const [isSubmitted, setSubmitted] = useState(false);
  const { value: names } = useLoaded(
    async (signal) =>
      text ? pause(LIST_DELAY).then(() => listNames(kinds, namespace, signal)) : undefined,
    [text !== ""],
  );
  const matches = useMemo(
    () => search([...kinds.map((kind) => ({ kind })), ...(names?.objects ?? [])], text, namespace),
    [names, text],
  );
  const shown = matches.slice(0, MAX_SHOWN);

  const open = ({ kind, namespace: objectNamespace, name }: Match) => {
    location.hash = name ? linkTo(kind.id, objectNamespace, name) : listLink(kind, namespace);
    dialog.current!.close();
  };
  useLayoutEffect(() => dialog.current!.showModal(), []);
  useEffect(
    () => void document.getElementById(`match-${selected}`)?.scrollIntoView({ block: "nearest" }),
    [selected],
  );
  useLayoutEffect(() => {
    const match = shown[selected];
    if (isSubmitted && match && (names || selected > 0 || isBestPossible(match, text))) open(match);
  }, [isSubmitted, names]);

  const onKeyDown = (event: KeyboardEvent) => {
    if (event.key === "ArrowDown")
      setSelected(Math.max(0, Math.min(shown.length - 1, selected + 1)));
    else if (event.key === "ArrowUp") setSelected(Math.max(0, selected - 1));
    else if (event.key === "Enter") setSubmitted(true);
    else return;
    event.preventDefault();
  };
  return (
    <dialog ref={dialog} onClose={close} class="finder" aria-label="Search">
      <input
        type="text"
        role="combobox"
        aria-label="Kind or name"
        aria-expanded="true"
        aria-controls="matches"
        aria-activedescendant={shown[selected] && `match-${selected}`}
        placeholder="A kind, or part of a name: deploy, web, web svc"
        autocomplete="off"
        spellcheck={false}
        value={text}
        onInput={(event) => {
          setText(event.currentTarget.value);
          setSelected(0);
          setSubmitted(false);
        }}
        onKeyDown={onKeyDown}
      />
      <ul id="matches" role="listbox" tabIndex={0} aria-label="Matches">
        {shown.map((match, i) => (
          <li
            key={i}
            id={`match-${i}`}
            role="option"
            aria-selected={i === selected}
            onClick={() => open(match)}
          >
            {match.name ?? titleOf(match.kind)}{" "}
            <small>
              {match.name
                ? [match.kind.kind, match.namespace].filter(Boolean).join(" in ")
                : match.kind.group || "core"}
            </small>
          </li>
        ))}
      </ul>
      <p class="soft" role="status">
        {text && !names ? "Searching objects …" : matches.length === 0 ? "Nothing matches." : ""}
        {text &&
          matches.length > MAX_SHOWN &&
          ` ${MAX_SHOWN} of ${matches.length} matches are shown.`}
        {names?.incompleteKinds[0] &&
          ` Not all ${names.incompleteKinds.map(titleOf).join(", ")} were searched; the limit for a kind is ${MAX_NAMES}.`}
      </p>
    </dialog>
  );
}
