// Shows the clips of quality_page.html.j2. `page` is written by quality_page.py, and `notes` by engine/page_notes.py.
const { captions = {}, caption_models: models = {}, files = {}, excluded = [], other_settings: otherSettings = "" } = window.notes ?? {};
const $ = id => document.getElementById(id);
const noteOf = (notes, name) => (Object.hasOwn(notes, name) ? notes[name] : "");
const NO_CAPTION = "No caption";
const PAGE_SIZE = 200;
page.clips.forEach((clip, rank) => (clip.hasPreview = rank < page.previews));

const numMissing = page.clips.length - Object.keys(captions).length;
$("missing-captions").hidden = !numMissing;
$("num-missing").textContent = numMissing;
$("model-captions").hidden = !Object.keys(models).length;

// A missing caption ranks below all clips that are above a limit, and above the others.
if (Object.keys(captions).length) {
  for (const clip of page.clips.filter(clip => !noteOf(captions, clip.name))) {
    clip.problems.push({ kind: NO_CAPTION, text: NO_CAPTION });
    clip.score = Math.max(clip.score, 1);
  }
  page.clips.sort((a, b) => b.score - a.score);
}

// Marks survive a reload, until the page or dataset.exclude changes.
const storageKey = `${page.key} ${excluded}`;
const isExcluded = new Set(excluded);
const marked = new Set(storedMarks() ?? [...excluded, ...page.suggested]);

function storedMarks() {
  try {
    return JSON.parse(localStorage.getItem(storageKey));
  } catch {
    return null;
  }
}

function mark(clips, isMarked) {
  for (const clip of clips) {
    if (isMarked) marked.add(clip.name);
    else marked.delete(clip.name);
    clip.card?.setAttribute("aria-pressed", isMarked);
  }
  try {
    localStorage.setItem(storageKey, JSON.stringify([...marked]));
  } catch {} // a browser may refuse this for files
  showMarks();
}

function showMarks() {
  const names = [...marked].sort();
  $("count").textContent = names.length;
  $("line").textContent = `dataset: {${otherSettings}exclude: [${names.map(name => JSON.stringify(name)).join(", ")}]}`;
  $("copy").textContent = "Copy the line";
  const kept = new Set(page.clips.filter(clip => !marked.has(clip.name)).map(clip => clip.split));
  const emptied = page.clips.find(clip => !kept.has(clip.split));
  $("emptied").textContent = emptied ? `No ${emptied.split} clip would be left: the stage dataset refuses that.` : "";
}

function element(tag, className, text = "") {
  return Object.assign(document.createElement(tag), { className, textContent: text });
}

// Browsers play only so many videos, so only the cards on the screen have one.
const onScreen = new IntersectionObserver(entries => {
  for (const { target, isIntersecting } of entries) {
    const frame = target.querySelector(".preview"), playing = frame.firstChild;
    if (isIntersecting && !playing) {
      const options = { src: frame.dataset.video, muted: true, loop: true, autoplay: true, playsInline: true };
      frame.append(Object.assign(document.createElement("video"), options));
    } else if (!isIntersecting && playing) {
      playing.removeAttribute("src");
      playing.load();
      playing.remove();
    }
  }
}, { rootMargin: "300px" });

function cardOf(clip) {
  const card = element("button", "clip"), preview = element("span", "preview");
  preview.hidden = !clip.hasPreview;
  preview.dataset.video = `media/${encodeURIComponent(clip.name)}.mp4`;
  const origin = `${noteOf(files, clip.sequence) || clip.sequence}, frames ${clip.frames}, ${clip.split}`;
  card.append(preview, element("b", "", clip.name));
  card.append(...clip.problems.map(problem => element("span", "problem", problem.text)));
  card.append(element("small", "", origin), element("span", "caption", noteOf(captions, clip.name)));
  const model = noteOf(models, clip.name);
  if (model) card.append(element("small", "author", `written by ${model.split("@")[0]}`));
  card.classList.toggle("excluded", isExcluded.has(clip.name));
  card.setAttribute("aria-pressed", marked.has(clip.name));
  card.onclick = () => mark([clip], !marked.has(clip.name));
  if (clip.hasPreview) onScreen.observe(card);
  return card;
}

// Fills `list` with the first items, and adds further ones at each click on `button`.
function paginate(list, button, items, draw) {
  list.replaceChildren();
  button.onclick = () => {
    list.append(...items.slice(list.children.length, list.children.length + PAGE_SIZE).map(draw));
    button.hidden = list.children.length === items.length;
    button.textContent = `Show more (${items.length - list.children.length} remain)`;
  };
  button.onclick();
}

let shown;
function show(clips) {
  shown = clips;
  paginate($("cards"), $("more-cards"), clips, clip => (clip.card ??= cardOf(clip)));
}

const filters = new Map([["All clips", () => true]]);
for (const { kind } of page.clips.flatMap(clip => clip.problems)) {
  filters.set(kind, clip => clip.problems.some(problem => problem.kind === kind));
}
for (const [name, isShown] of filters) {
  const button = element("button", "", `${name} (${page.clips.filter(isShown).length})`);
  button.setAttribute("aria-pressed", name === "All clips");
  button.onclick = () => {
    for (const other of $("filters").children) other.setAttribute("aria-pressed", other === button);
    show(page.clips.filter(isShown));
  };
  $("filters").append(button);
}

show(page.clips);
$("mark-shown").onclick = () => mark(shown, true);
$("unmark-shown").onclick = () => mark(shown.filter(clip => !isExcluded.has(clip.name)), false);
$("copy").onclick = async () => {
  getSelection().selectAllChildren($("line")); // a page on another machine may have no access to the clipboard
  await navigator.clipboard?.writeText($("line").textContent);
  if (navigator.clipboard) $("copy").textContent = "Copied";
};
showMarks();
