// A service worker that adds two headers to all files. Browsers only let WebAssembly use several cores on pages
// with these headers, and many web hosts cannot send them.

self.addEventListener('install', () => self.skipWaiting());
self.addEventListener('activate', event => event.waitUntil(self.clients.claim()));
self.addEventListener('fetch', event => {
  if (new URL(event.request.url).origin === location.origin) event.respondWith(withHeaders(event.request));
});

async function withHeaders(request) {
  const answer = await fetch(request);
  if (!answer.status) return answer; // a redirect, which the browser follows by itself
  const headers = new Headers(answer.headers);
  headers.set('Cross-Origin-Embedder-Policy', 'require-corp');
  headers.set('Cross-Origin-Opener-Policy', 'same-origin');
  return new Response(answer.body, { status: answer.status, statusText: answer.statusText, headers });
}
