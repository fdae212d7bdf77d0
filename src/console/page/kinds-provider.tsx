/** @jsxImportSource preact */
import type { ComponentChildren } from "preact";
import { useRef } from "preact/hooks";
import { discover, KindsContext } from "./client/discover.ts";
import { usePolled } from "./client/objects.ts";
import type { Kind } from "./model/kind.ts";
import { useRoute } from "./ui/route.ts";

/** Milliseconds between two checks for new CRDs. */
const DISCOVERY_PERIOD = 15_000;

/** Provides the cluster's kinds to `useKinds`, and keeps them up to date. */
export function KindsProvider({
  initialKinds,
  children,
}: {
  initialKinds: readonly Kind[];
  children: ComponentChildren;
}) {
  const kinds = useRef(initialKinds);
  const { kind: routeKind } = useRoute();
  const missing =
    routeKind?.includes(".") && !kinds.current.some(({ id }) => id === routeKind)
      ? routeKind
      : undefined;
  const refresh = async () => {
    // Reuse unchanged Kind objects, because a view restarts its watch when the identity of its Kind
    // object changes.
    const known = new Map(kinds.current.map((kind) => [JSON.stringify(kind), kind]));
    kinds.current = (await discover()).map((kind) => known.get(JSON.stringify(kind)) ?? kind);
  };
  usePolled(refresh, [missing], DISCOVERY_PERIOD);
  return <KindsContext.Provider value={kinds.current}>{children}</KindsContext.Provider>;
}
