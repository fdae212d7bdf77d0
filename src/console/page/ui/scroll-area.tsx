/** @jsxImportSource preact */
import type { ComponentChildren } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";

/**
 * Wraps a table that may be wider than the page. It can take the keyboard focus only if it
 * overflows.
 */
export function ScrollArea({ label, children }: { label: string; children: ComponentChildren }) {
  const box = useRef<HTMLDivElement>(null);
  const [isWide, setWide] = useState(false);
  useEffect(() => {
    const { current } = box;
    const resizeObserver = new ResizeObserver(() =>
      setWide(current!.scrollWidth > current!.clientWidth),
    );
    const observe = () => {
      for (const element of [current!, ...current!.children]) resizeObserver.observe(element);
    };
    // A table may replace the placeholder that was shown while it loaded.
    const mutationObserver = new MutationObserver(observe);
    mutationObserver.observe(current!, { childList: true });
    observe();
    return () => {
      resizeObserver.disconnect();
      mutationObserver.disconnect();
    };
  }, []);
  return (
    <div
      ref={box}
      class="scrolls"
      {...(isWide ? { tabIndex: 0, role: "region", "aria-label": label } : {})}
    >
      {children}
    </div>
  );
}
