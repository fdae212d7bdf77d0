/** @jsxImportSource preact */
// Lazy loading for large parts of the page that the first view rarely needs.
import type { FunctionComponent } from "preact";
import { useEffect, useState } from "preact/hooks";

/** Returns a component whose code is loaded when it is first rendered. */
export function lazy<P extends object>(
  load: () => Promise<FunctionComponent<P>>,
): FunctionComponent<P> {
  let loaded: FunctionComponent<P> | undefined;
  return function Lazy(props: P) {
    const [Body, setBody] = useState(() => loaded);
    const [isMissing, setMissing] = useState(false);
    useEffect(() => {
      // Not `loaded`: the previous view may have set it since this one was rendered.
      if (Body) return;
      load().then(
        (component) => {
          loaded = component;
          setBody(() => component);
        },
        () => setMissing(true),
      );
    }, []);
    if (Body) return <Body {...props} />;
    return isMissing ? (
      <p role="alert">
        Part of the console failed to load. <a href="">Reload</a>
      </p>
    ) : null;
  };
}
