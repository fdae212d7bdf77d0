// Caches the playground's files, so that it works offline after the first visit.
//
// All builds share one cache. A new build adds its files and replaces index.html. The older files
// are deleted only when the new service worker activates, which the browser delays until no tab can
// need them.

/** Set by the build: the paths of the files whose names contain a hash of their contents. */
declare const HASHED_FILES: string[];

interface ExtendableEvent {
  waitUntil(work: Promise<unknown>): void;
}

interface FetchEvent {
  request: Request;
  respondWith(response: Promise<Response>): void;
}

/**
 * Declared here because TypeScript's library for workers conflicts with its library for the DOM.
 */
export interface ServiceWorkerScope {
  registration: ServiceWorkerRegistration;
  clients: { claim(): Promise<void> };
  addEventListener(type: "install" | "activate", listener: (event: ExtendableEvent) => void): void;
  addEventListener(type: "fetch", listener: (event: FetchEvent) => void): void;
}

declare const self: ServiceWorkerScope;

/** Milliseconds to wait for the host before the cached page is used. */
const PAGE_TIMEOUT = 3000;

const { scope } = self.registration;
const cacheName = `kubun-playground ${scope}`;
const pageUrl = `${scope}index.html`;
const hashedUrls = HASHED_FILES.map((path) => scope + path);

async function cacheBuild(): Promise<void> {
  const cache = await caches.open(cacheName);
  // addAll stores all files or none, so the cached page never lacks a script.
  await cache.addAll([new Request(pageUrl, { cache: "no-cache" }), ...hashedUrls]);
}

async function deleteOlderBuilds(): Promise<void> {
  const cache = await caches.open(cacheName);
  const obsolete = (await cache.keys()).filter(
    ({ url }) => url !== pageUrl && !hashedUrls.includes(url),
  );
  // If an even newer build is being installed, some of these files are its own.
  if (self.registration.installing || self.registration.waiting) return;
  await Promise.all(obsolete.map((request) => cache.delete(request)));
}

const findCached = (url: string): Promise<Response | undefined> =>
  caches.match(url, { cacheName, ignoreVary: true });

/** Prefers the host's page, so that a reload picks up a new build. */
async function loadPage(request: Request): Promise<Response> {
  const cached = await findCached(pageUrl);
  if (!cached) return fetch(request);
  const fresh = await fetch(request, {
    cache: "no-cache",
    signal: AbortSignal.timeout(PAGE_TIMEOUT),
  }).catch(() => undefined);
  // The cached response is copied because some hosts redirect index.html, and browsers do not
  // navigate to a redirected response.
  return fresh && fresh.status < 500 ? fresh : new Response(cached.body, cached);
}

const loadFile = async (request: Request): Promise<Response> =>
  (await findCached(request.url)) ?? fetch(request);

self.addEventListener("install", (event) => event.waitUntil(cacheBuild()));
self.addEventListener("activate", (event) =>
  event.waitUntil(deleteOlderBuilds().then(() => self.clients.claim())),
);
self.addEventListener("fetch", (event) => {
  const { origin, pathname } = new URL(event.request.url);
  const isPage = [scope, pageUrl].includes(origin + pathname);
  event.respondWith(isPage ? loadPage(event.request) : loadFile(event.request));
});
