/** @jsxImportSource preact */
// The pieces that views are built from.
import { type ComponentChildren, Fragment } from "preact";
import { stringifyJson } from "../../../platform/bigint-json.ts";
import { useMayGet } from "../client/access.ts";
import { useKinds } from "../client/discover.ts";
import { describeDenial } from "../model/access.ts";
import type { Health } from "../model/health.ts";
import { kindOf, type Reference } from "../model/kind.ts";
import { formatAge, localTime } from "../model/text.ts";
import { linkTo, setQuery } from "./route.ts";
import { ScrollArea } from "./scroll-area.tsx";

interface CardProps {
  title: ComponentChildren;
  /** Content that is shown beside the title. */
  aside?: ComponentChildren;
  /** The card shares a row with another one if the page is wide enough. */
  halfWidth?: boolean;
  children: ComponentChildren;
}

export const Card = ({ title, aside, halfWidth, children }: CardProps) => (
  <section class={halfWidth ? "card half" : "card"}>
    <div class="card-head">
      <h2>{title}</h2>
      {aside}
    </div>
    {children}
  </section>
);

export type Field = readonly [label: string, value: ComponentChildren];

const hasValue = ([, value]: Field): boolean =>
  value !== undefined &&
  value !== null &&
  value !== false &&
  value !== "" &&
  !(Array.isArray(value) && value.length === 0);

/** Fields without a value are left out. */
export const Fields = ({ of }: { of: readonly Field[] }) => (
  <dl>
    {of.filter(hasValue).map(([label, value]) => (
      <Fragment key={label}>
        <dt>{label}</dt>
        <dd>{value}</dd>
      </Fragment>
    ))}
  </dl>
);

/** Renders each item on its own line. */
export const onePerLine = (items: readonly ComponentChildren[] = []): ComponentChildren[] =>
  items.map((item, i) => <div key={i}>{item}</div>);

export const chips = (items: readonly string[] = []): ComponentChildren[] =>
  items.map((item, i) => (
    <code key={i} class="chip">
      {item}
    </code>
  ));

/** "app=web" for each entry of a map. */
export const keyValueChips = (map: object | undefined): ComponentChildren[] =>
  chips(
    Object.entries(map ?? {}).map(
      ([name, value]) => `${name}=${typeof value === "object" ? stringifyJson(value) : value}`,
    ),
  );

export const timeAgo = (time: string | undefined): ComponentChildren =>
  time && (
    <time dateTime={time} title={localTime(time)}>
      {formatAge(Date.parse(time))} ago
    </time>
  );

/** Columns whose text wraps. */
const wrappingColumns = new Set(["Message", "Details", "Images", "Reason for change"]);

interface TableProps {
  label: string;
  columns: readonly string[];
  rows: readonly (readonly ComponentChildren[])[];
  /** Shown in place of a table without rows. */
  empty?: string;
}

export function Table({ label, columns, rows, empty = "None." }: TableProps) {
  if (rows.length === 0) return <p class="empty">{empty}</p>;
  return (
    <ScrollArea label={label}>
      <table>
        <thead>
          <tr>
            {columns.map((name) => (
              <th key={name} scope="col">
                {name}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {rows.map((cells, row) => (
            <tr key={row}>
              {columns.map((name, i) => (
                <td key={name} class={wrappingColumns.has(name) ? "message" : undefined}>
                  {cells[i]}
                </td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
    </ScrollArea>
  );
}

/** A table in its own card. A table without rows is omitted unless `empty` is set. */
export const TableCard = ({
  title,
  aside,
  ...table
}: Omit<TableProps, "label"> & { title: string; aside?: ComponentChildren }) =>
  table.rows.length === 0 && !table.empty ? null : (
    <Card title={title} aside={aside}>
      <Table label={title} {...table} />
    </Card>
  );

export const Badge = ({ of }: { of: Health | undefined }) =>
  of ? <span class={`badge ${of.tone ?? ""}`}>{of.label}</span> : null;

/** What the user may not read is no failure, so it is said quietly. */
export function Alert({ of }: { of: { message: string } | undefined }) {
  if (!of) return null;
  const denial = describeDenial(of.message);
  return denial ? <p class="soft">{denial}</p> : <p role="alert">{of.message}</p>;
}

/** An error as text, for a table that it leaves empty. */
export const problemText = (problem: { message: string } | undefined): string | undefined =>
  problem && (describeDenial(problem.message) ?? problem.message);

interface ObjectLinkProps {
  to: Reference;
  /** The namespace of the referring object. */
  namespace?: string;
  tab?: string;
  withKind?: boolean;
}

/** Renders a link to an object, or its name as plain text if the user could not open it. */
export function ObjectLink({ to, namespace, tab, withKind }: ObjectLinkProps) {
  const kind = kindOf(useKinds(), to);
  const within = kind?.namespaced ? (to.namespace ?? namespace) : undefined;
  const href = useMayGet(kind, within, to.name) && linkTo(kind!.id, within, to.name, tab);
  return (
    <>
      {withKind && <small>{kind?.kind ?? to.kind} </small>}
      {href ? <a href={href}>{to.name}</a> : to.name}
    </>
  );
}

/** A link to an object of a built-in kind, if there is a name. */
export const objectLink = (
  kind: string,
  name: string | undefined,
  namespace?: string,
): ComponentChildren => name && <ObjectLink to={{ kind, name, namespace }} />;

/**
 * A link to an application. Never link through the API server's proxy: the application would share
 * the console's origin.
 */
export const ExternalLink = ({ href, children }: { href: string; children: ComponentChildren }) => (
  <a href={href} target="_blank" rel="noreferrer">
    {children}
  </a>
);

export function Meter({ used, of, label }: { used: number; of: number; label: string }) {
  const percent = of > 0 ? Math.round((100 * used) / of) : 0;
  const share = Math.min(100, percent);
  return (
    <span
      class={`meter ${percent >= 90 ? "bad" : percent >= 75 ? "busy" : ""}`}
      role="img"
      aria-label={`${label}: ${percent}%`}
    >
      <span style={{ width: `${share}%` }} />
    </span>
  );
}

/** A filter input whose text is stored in the URL's `filter` parameter. */
export const FilterField = ({ value, placeholder }: { value: string; placeholder: string }) => (
  <input
    type="search"
    aria-label="Filter"
    aria-keyshortcuts="/"
    placeholder={placeholder}
    value={value}
    spellcheck={false}
    onInput={(event) => setQuery({ filter: event.currentTarget.value })}
  />
);
