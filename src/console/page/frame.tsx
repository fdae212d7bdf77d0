/** @jsxImportSource preact */
// The layout around every view, and the global keyboard shortcuts.
import type { ComponentChildren, FunctionComponent } from "preact";
import { useEffect, useErrorBoundary, useLayoutEffect, useRef, useState } from "preact/hooks";
import { AccessContext, readableNamespace, useReviewedAccess } from "./client/access.ts";
import { dropReadWarnings } from "./client/api.ts";
import { cluster } from "./client/cluster.ts";
import { useKinds } from "./client/discover.ts";
import { Dock } from "./dock.tsx";
import { Finder } from "./finder.tsx";
import { backend } from "./model/backend.ts";
import { clusterTitle } from "./model/cluster-title.ts";
import { type Kind, titleOf } from "./model/kind.ts";
import { NamespaceField } from "./namespace-field.tsx";
import { networkViews, Sidebar } from "./sidebar.tsx";
import { keepFocus } from "./ui/focus.ts";
import { Icon } from "./ui/icons.tsx";
import { useKeys } from "./ui/keys.ts";
import { lazy } from "./ui/lazy.tsx";
import { toast } from "./ui/open-work.ts";
import {
  linkTo,
  listLink,
  NamespaceContext,
  parseRoute,
  type Route,
  setQuery,
  useRoute,
} from "./ui/route.ts";
import { HistoryView } from "./views/history.tsx";
import { ObjectView, parentLink } from "./views/object-view.tsx";
import { Overview } from "./views/overview.tsx";

/**
 * A view that is not part of the console, such as the playground's. It comes first in the sidebar.
 */
export interface ExtraView {
  /** The first part of the view's route. */
  id: string;
  title: string;
  Body: FunctionComponent;
}

const Applications = lazy(async () => (await import("./views/applications/view.tsx")).Applications);
const CreateView = lazy(async () => (await import("./views/new-view.tsx")).CreateView);
const Flows = lazy(async () => (await import("./views/flows.tsx")).Flows);
const Network = lazy(async () => (await import("./views/network.tsx")).Network);
const Reachability = lazy(async () => (await import("./views/reachability.tsx")).Reachability);
const TableView = lazy(async () => (await import("./views/table-view.tsx")).TableView);

const NAMESPACE_KEY = "kubun-namespace";

/** Where the console opens without a route: the overview of the namespace that was chosen last. */
export const startLink = (): string => linkTo("", localStorage.getItem(NAMESPACE_KEY) ?? "");

const pageTitle = (kind: Kind | undefined, { name, kind: at }: Route): string =>
  kind
    ? name
      ? `${name} · ${kind.kind}`
      : titleOf(kind)
    : ({ ...networkViews, applications: "Applications", history: "History" }[at ?? ""] ??
      "Overview");

/**
 * The overview, the applications and namespaced lists have the namespace in their URL. Other views
 * keep the one that was chosen last.
 */
const hasNamespaceInUrl = (route: Route, kind: Kind | undefined): boolean =>
  !route.kind || route.kind === "applications" || (kind?.namespaced === true && !route.name);

/** Replaces the chosen namespace if this user cannot read it. It may be another user's choice. */
export async function startInReadableNamespace(
  user: string,
  kinds: readonly Kind[],
): Promise<void> {
  const route = parseRoute(location.hash);
  const kind = kinds.find(({ id }) => id === route.kind);
  const isInUrl = hasNamespaceInUrl(route, kind);
  const chosen =
    (isInUrl ? route.query.get("namespace") : localStorage.getItem(NAMESPACE_KEY)) ?? "";
  const namespace = await readableNamespace(chosen, user, kinds);
  if (namespace === chosen) return;
  if (isInUrl) setQuery({ namespace });
  else localStorage.setItem(NAMESPACE_KEY, namespace);
}

function useChosenNamespace(
  route: Route,
  kind: Kind | undefined,
): [string, (namespace: string) => void] {
  const [saved, setSaved] = useState(() => localStorage.getItem(NAMESPACE_KEY) ?? "");
  const isInUrl = hasNamespaceInUrl(route, kind);
  const namespace = isInUrl ? (route.query.get("namespace") ?? "") : saved;
  useLayoutEffect(() => {
    setSaved(namespace);
    localStorage.setItem(NAMESPACE_KEY, namespace);
  }, [namespace]);
  const choose = (chosen: string) => {
    if (isInUrl) setQuery({ namespace: chosen });
    else if (kind?.namespaced) location.hash = listLink(kind, chosen);
    else setSaved(chosen);
  };
  return [namespace, choose];
}

function View({ route, kind }: { route: Route; kind: Kind | undefined }) {
  // An object of an unexpected shape must not break the navigation too.
  const [error, reset] = useErrorBoundary();
  useEffect(reset, [route]);
  if (error)
    return (
      <p role="alert">
        Failed to show this view: {String(error)}.{" "}
        {kind && route.name && (
          <a href={linkTo(kind.id, route.namespace, route.name, "yaml")}>Show the YAML</a>
        )}
      </p>
    );
  if (!route.kind) return <Overview />;
  if (backend.unsupported.has(route.kind))
    return <p class="notice">{backend.unsupported.get(route.kind)}</p>;
  if (route.kind === "applications") return <Applications query={route.query} />;
  if (route.kind === "history") return <HistoryView />;
  if (route.kind === "flows") return <Flows query={route.query} />;
  if (route.kind === "network") return <Network />;
  if (route.kind === "reachability")
    return <Reachability key={route.query.toString()} query={route.query} />;
  if (!kind) return <p role="alert">The cluster has no resource type “{route.kind}”.</p>;
  if (route.name)
    return <ObjectView kind={kind} namespace={route.namespace} name={route.name} tab={route.tab} />;
  if (route.query.has("new")) return <CreateView kind={kind} />;
  return <TableView kind={kind} query={route.query} />;
}

/** A finger cannot hover, so a tap shows why a button is disabled. Such a button gets no click. */
function explainDisabled({ pointerType, target }: PointerEvent): void {
  const text = (target as Element).closest<HTMLElement>("button:disabled")?.title;
  if (text && pointerType !== "mouse") toast.set({ text });
}

/** @param children the controls at the end of the header */
export function Frame({
  extraView,
  children,
}: {
  extraView?: ExtraView;
  children: ComponentChildren;
}) {
  const route = useRoute();
  const kinds = useKinds();
  const kind = kinds.find(({ id }) => id === route.kind);
  const [namespace, chooseNamespace] = useChosenNamespace(route, kind);
  const access = useReviewedAccess(kinds, namespace);
  const [isFinding, setFinding] = useState(false);
  const [isMenuOpen, setMenuOpen] = useState(false);
  const main = useRef<HTMLElement>(null);
  const openExtraView = extraView?.id === route.kind ? extraView : undefined;
  const viewKey = [route.kind, route.namespace, route.name].join("/");

  useEffect(() => {
    document.title = `${clusterTitle(cluster.name)} · ${openExtraView?.title ?? pageTitle(kind, route)} · kubun`;
    setMenuOpen(false);
  }, [kind, route]);
  useLayoutEffect(() => {
    // The closed menu is hidden, with the link that had the focus.
    if (!isMenuOpen && document.activeElement?.closest("#sidebar")) main.current!.focus();
  }, [isMenuOpen]);
  useLayoutEffect(() => main.current!.scrollTo(0, 0), [viewKey]);
  useLayoutEffect(dropReadWarnings, [route.kind]);
  useEffect(() => keepFocus(main.current!), []);

  useKeys((key) => {
    if (key === ":") setFinding(true);
    else if (key === "/")
      main.current?.querySelector<HTMLInputElement>("input[type=search]")?.focus();
    else if (key === "Escape" && route.kind)
      location.hash =
        kind && route.name ? parentLink(kind, namespace, route.namespace) : linkTo("", namespace);
    else return false;
    return true;
  }, "frame");

  const skip = (event: Event) => {
    event.preventDefault();
    main.current?.focus();
  };
  return (
    <NamespaceContext.Provider value={namespace}>
      <AccessContext.Provider value={access}>
        <div class={isMenuOpen ? "frame menu-open" : "frame"} onPointerUp={explainDisabled}>
          <a class="skip" href="#main" onClick={skip}>
            Skip to the content
          </a>
          <header>
            <button
              type="button"
              class="menu"
              aria-label="Menu"
              aria-controls="sidebar"
              aria-expanded={isMenuOpen}
              onClick={() => setMenuOpen(!isMenuOpen)}
            >
              <Icon name="menu" />
            </button>
            <a
              class="brand"
              href={linkTo(extraView?.id ?? "", namespace)}
              title={`Cluster ${cluster.name}`}
            >
              <Icon name="logo" />
              <span>{clusterTitle(cluster.name)}</span>
            </a>
            <NamespaceField value={namespace} onSelect={chooseNamespace} />
            <button type="button" class="find" aria-label="Search" onClick={() => setFinding(true)}>
              <Icon name="search" />
              <span>Search</span>
              <kbd>:</kbd>
            </button>
            {children}
          </header>
          <Sidebar current={route.kind ?? ""} extraView={extraView} />
          <main id="main" ref={main} tabIndex={-1}>
            {openExtraView ? (
              <openExtraView.Body />
            ) : (
              <View key={viewKey} route={route} kind={kind} />
            )}
          </main>
          <Dock />
        </div>
        {isFinding && <Finder kinds={access.kinds} close={() => setFinding(false)} />}
      </AccessContext.Provider>
    </NamespaceContext.Provider>
  );
}
