/** @jsxImportSource preact */
// The kinds and views that the user may read, by category.
import type { ComponentChildren } from "preact";
import { useEffect, useMemo, useState } from "preact/hooks";
import { useAccess } from "./client/access.ts";
import { backend } from "./model/backend.ts";
import { type Category, categoriesOf } from "./model/categories.ts";
import { type Kind, titleOf } from "./model/kind.ts";
import { Icon } from "./ui/icons.tsx";
import { linkTo, listLink, useNamespace } from "./ui/route.ts";

/**
 * The titles of views that are not kinds, by route. They cannot clash with custom kinds, whose
 * routes contain a dot.
 */
export const networkViews: Readonly<Record<string, string>> = {
  network: "Network map",
  reachability: "Reachability",
  flows: "Flows",
};

const initiallyOpen: readonly Category["title"][] = ["Cluster", "Workloads", "Networking"];

/** A section that opens when one of its views is shown, and otherwise stays as the user left it. */
function Collapsible({
  title,
  isOpen,
  isCurrent,
  children,
}: {
  title: ComponentChildren;
  isOpen?: boolean;
  isCurrent: boolean;
  children: ComponentChildren;
}) {
  const [openOverride, setOpenOverride] = useState<boolean>();
  const open = openOverride ?? (isOpen || isCurrent);
  useEffect(
    () => setOpenOverride((before) => (isCurrent && !before ? undefined : before)),
    [isCurrent],
  );
  const toggle = (event: Event) => {
    event.preventDefault();
    setOpenOverride(!open);
  };
  return (
    <details open={open}>
      <summary onClick={toggle}>{title}</summary>
      {children}
    </details>
  );
}

/** @param current the first part of the route: a kind's id, a view, or "" */
export function Sidebar({
  current,
  extraView,
}: {
  current: string;
  extraView?: { id: string; title: string };
}) {
  const { kinds, clusterWide } = useAccess();
  const seesPods = kinds.some(({ id }) => id === "pods");
  const seesCluster = clusterWide.has("pods") && clusterWide.has("nodes");
  const namespace = useNamespace();
  const categories = useMemo(() => categoriesOf(kinds), [kinds]);
  const link = (id: string, href: string, title: ComponentChildren) =>
    !backend.unsupported.has(id) && (
      <a key={id} href={href} aria-current={id === current ? "page" : undefined}>
        {title}
      </a>
    );
  // Clicking the link of the current kind clears the list's filter.
  const kindLink = (kind: Kind) =>
    link(
      kind.id,
      kind.id === current
        ? linkTo(kind.id, kind.namespaced ? namespace : "")
        : listLink(kind, namespace),
      titleOf(kind),
    );
  useEffect(
    () =>
      void document.querySelector("#sidebar [aria-current]")?.scrollIntoView({ block: "nearest" }),
    [current],
  );
  const includesCurrent = (some: readonly Kind[]) => some.some(({ id }) => id === current);
  return (
    <nav id="sidebar" aria-label="Resources">
      {extraView &&
        link(extraView.id, linkTo(extraView.id), [<Icon name="logo" />, extraView.title])}
      {link("", linkTo("", namespace), [<Icon name="Overview" />, "Overview"])}
      {link("applications", linkTo("applications", namespace), [
        <Icon name="Applications" />,
        "Applications",
      ])}
      {link("history", "#/history", [<Icon name="History" />, "History"])}
      {categories.map(({ title, kinds: categoryKinds, groups }) => {
        const views =
          title === "Networking"
            ? Object.entries(networkViews).filter(([id]) =>
                id === "flows" ? seesPods : seesCluster,
              )
            : [];
        if (categoryKinds.length + groups.length + views.length === 0) return null;
        const isCurrent =
          includesCurrent(categoryKinds) ||
          groups.some(([, members]) => includesCurrent(members)) ||
          views.some(([id]) => id === current);
        return (
          <Collapsible
            key={title}
            title={[<Icon name={title} />, title]}
            isOpen={initiallyOpen.includes(title)}
            isCurrent={isCurrent}
          >
            {categoryKinds.map(kindLink)}
            {views.map(([id, text]) => link(id, `#/${id}`, text))}
            {groups.map(([name, members]) => (
              <Collapsible
                key={name}
                title={<span>{name}</span>}
                isCurrent={includesCurrent(members)}
              >
                {members.map(kindLink)}
              </Collapsible>
            ))}
          </Collapsible>
        );
      })}
    </nav>
  );
}
