// Follows a pointer over a canvas of which each pixel is one of the map, and shows the size of the brush around it.

// `began` returns whether a stroke may begin. `moved` gets its last place and the new one, `ended` the place of its end.
// The size of the ring is `brush()` in pixels of the map; 0 = no ring.
export function followPen({ canvas, ring, brush, began, moved, ended = () => {} }) {
  let pen = null; // the pointer that draws, with its last place
  const place = ({ clientX, clientY }) => {
    const box = canvas.getBoundingClientRect();
    return [((clientX - box.left) / box.width) * canvas.width - 0.5, ((clientY - box.top) / box.height) * canvas.height - 0.5];
  };
  const showRing = ({ clientX, clientY, type }) => {
    const box = canvas.getBoundingClientRect(), side = `${(brush() / canvas.width) * box.width}px`;
    Object.assign(ring.style, { transform: `translate(${clientX - box.left}px, ${clientY - box.top}px)`, width: side, height: side });
    ring.hidden = !brush() || type === 'pointerleave';
  };
  canvas.onpointerleave = showRing;
  canvas.onpointerdown = event => {
    const at = place(event);
    if (pen || event.button > 0 || !began(at)) return;
    canvas.setPointerCapture(event.pointerId);
    pen = { pointer: event.pointerId, at };
    canvas.onpointermove(event);
  };
  canvas.onpointermove = event => {
    showRing(event);
    if (event.pointerId !== pen?.pointer) return;
    for (const one of event.getCoalescedEvents?.().length ? event.getCoalescedEvents() : [event]) {
      const at = place(one);
      moved(pen.at, at);
      pen.at = at;
    }
  };
  canvas.onpointerup = canvas.onpointercancel = event => {
    if (event.pointerId !== pen?.pointer) return;
    const { at } = pen;
    pen = null;
    ended(at);
  };
  return place;
}

// The number of the pixel at a place.
export function pixel([x, y], width, height) {
  const inside = (value, length) => Math.max(0, Math.min(length - 1, Math.round(value)));
  return inside(y, height) * width + inside(x, width);
}
