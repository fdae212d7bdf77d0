/** @jsxImportSource preact */
// A timeline of object changes, newest first. This module is loaded lazily, because it imports the
// YAML encoder.
import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { parseJson } from "../../../api/codec/exact.ts";
import { encodeYaml } from "../../../api/codec/yaml.ts";
import { useAccess } from "../client/access.ts";
import { useKinds } from "../client/discover.ts";
import {
  type ChangeJson,
  type ChangesQuery,
  isByPerson,
  listChanges,
  listChangesWithNamespace,
} from "../client/history.ts";
import { usePolled } from "../client/objects.ts";
import { DiffView } from "./diff-view.tsx";
import { Alert, timeAgo } from "./parts.tsx";
import { linkTo, setQuery, useRoute } from "./route.ts";

/** Polling periods in milliseconds. A single change is immutable, so it is never polled again. */
const POLL_INTERVAL_MS = 5000;
const NEVER = 2 ** 31 - 1;
const PAGE_SIZE = 50;
/** How many of an object's newest changes are expanded initially. */
const INITIALLY_OPEN = 3;

const tones = { CREATED: "good", UPDATED: "", DELETED: "bad" } as const;

const yaml = (json: string | undefined): string | undefined =>
  json && encodeYaml(parseJson(json)).trimEnd();
const dateOf = (time: string | undefined): Date => new Date(Number(time));

function Diff({ change: { resource, namespace, name, revision } }: { change: ChangeJson }) {
  const query = {
    resource,
    namespace,
    name,
    withObjects: true,
    continue: String(BigInt(revision) + 1n),
  };
  const { value, problem } = usePolled(
    (signal) => listChanges(query, 1, signal),
    [revision],
    NEVER,
  );
  const [change] = value?.changes ?? [];
  if (!value) return <Alert of={problem} />;
  if (change?.revision !== revision)
    return <p role="alert">The history no longer has this change.</p>;
  // The server withholds the values from a user who may not read the Secrets beside the object.
  const absence =
    change.problem ?? (change.before || change.after ? undefined : "the values were erased");
  return absence ? (
    <p class="soft">{`${absence[0]!.toUpperCase()}${absence.slice(1)}.`}</p>
  ) : (
    <DiffView
      label={`${resource}/${name} at revision ${revision}`}
      before={yaml(change.before)}
      after={yaml(change.after)}
    />
  );
}

function Entry({
  change,
  isSingleObject,
  isOpen,
}: {
  change: ChangeJson;
  isSingleObject: boolean;
  isOpen: boolean;
}) {
  const {
    type,
    resource,
    namespace,
    name,
    user = "an unknown user",
    impersonator,
    completedBy,
    manager,
    fields = [],
  } = change;
  const [open, setOpen] = useState(isOpen);
  const time = dateOf(change.time);
  return (
    <li class={tones[type]}>
      <div class="entry">
        <time dateTime={time.toISOString()} title={time.toISOString()}>
          {time.toLocaleTimeString()}
        </time>
        <span class={`badge ${tones[type]}`}>{type.toLowerCase()}</span>
        {!isSingleObject && (
          <a href={linkTo(resource, namespace, name, "history")}>
            {[resource, namespace, name].filter(Boolean).join(" / ")}
          </a>
        )}
        <span>by {impersonator ? `${impersonator} as ${user}` : user}</span>
        <span class="aside">
          {completedBy && `completed by ${completedBy} · `}
          {manager && `${manager} · `}
          {timeAgo(time.toISOString())}
        </span>
      </div>
      <details open={open} onToggle={(event) => setOpen(event.currentTarget.open)}>
        <summary>{fields.length > 0 ? fields.join(", ") : "Object"}</summary>
        {open && <Diff change={change} />}
      </details>
    </li>
  );
}

/** Values of the URL's `by` parameter. All other values have the form "user:NAME". */
const [PEOPLE, EVERYONE] = ["people", "everyone"];

function filterOf(by: string): ((change: ChangeJson) => boolean) | undefined {
  if (by === EVERYONE) return undefined;
  return by === PEOPLE ? isByPerson : ({ user }) => by === `user:${user}`;
}

function UserField({ by, users }: { by: string; users: Iterable<string> }) {
  const names = new Set([...users, ...(by.startsWith("user:") ? [by.slice("user:".length)] : [])]);
  return (
    <label class="field">
      Changed by
      <select
        name="by"
        value={by}
        onChange={(event) => setQuery({ by: event.currentTarget.value })}
      >
        <option value={PEOPLE}>People</option>
        <option value={EVERYONE}>People and controllers</option>
        {[...names].sort().map((name) => (
          <option key={name} value={`user:${name}`}>
            {name}
          </option>
        ))}
      </select>
    </label>
  );
}

/** The server leaves out what the user may not read, without saying so. */
function NoChanges({ query: { namespace, name } }: { query: ChangesQuery }) {
  const { kinds, clusterWide } = useAccess();
  if (useKinds().every(({ id }) => clusterWide.has(id))) return <p>No changes.</p>;
  return namespace && !name && !kinds.some(({ namespaced }) => namespaced) ? (
    <p>You may not list anything in {namespace}, so its changes are hidden.</p>
  ) : (
    <p>No changes that you may read.</p>
  );
}

/** @param children additional filter controls */
export function Timeline({
  query,
  children,
}: {
  query: ChangesQuery;
  children?: ComponentChildren;
}) {
  const [limit, setLimit] = useState(PAGE_SIZE);
  const isSingleObject = query.name !== undefined;
  // Many objects, such as pods, are changed only by controllers.
  const by = useRoute().query.get("by") ?? (isSingleObject ? EVERYONE : PEOPLE);
  const { value, problem } = usePolled(
    (signal) => listChangesWithNamespace(query, limit, signal, filterOf(by)),
    [JSON.stringify(query), limit, by],
    POLL_INTERVAL_MS,
  );
  return (
    <>
      <div class="bar filters">
        <UserField by={by} users={value?.users ?? []} />
        {children}
      </div>
      <Alert of={problem} />
      {value && (
        <section class="card timeline" aria-label="Timeline">
          {value.searchedCount > value.changes.length && (
            <p class="aside">
              {value.changes.length} of the last {value.searchedCount} changes are shown.
            </p>
          )}
          {value.searchedCount === 0 && <NoChanges query={query} />}
          <ol>
            {value.changes.map((change, i) => (
              <Entry
                key={`${change.revision} ${change.resource} ${change.name}`}
                change={change}
                isSingleObject={isSingleObject}
                isOpen={isSingleObject && i < INITIALLY_OPEN}
              />
            ))}
          </ol>
          {value.gaps.map(({ from, to }) => (
            <p class="aside" key={from}>
              {from
                ? `Changes between ${dateOf(from).toLocaleString()} and ${dateOf(to).toLocaleString()} were not recorded.`
                : `The history begins at ${dateOf(to).toLocaleString()}.`}
            </p>
          ))}
          {value.hasMore && (
            <button type="button" onClick={() => setLimit(limit * 2)}>
              Show earlier changes
            </button>
          )}
        </section>
      )}
    </>
  );
}
