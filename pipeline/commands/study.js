// Shows the pairs one after another and collects the answers.
// Without template literals, because Mechanical Turk replaces a dollar sign with braces by a value of its table.

const find = (selector) => document.querySelector(selector);
const pairs = [...document.querySelectorAll(".videos")];
const key = "study " + pairs.map((pair) => pair.id);
const storage = find("#download") && localStorage; // a closed tab keeps the answers; Mechanical Turk has only one
// `answers` has "a" or "b" for each pair.
const { person = "p" + Math.random().toString(36).slice(2), answers = [] } = JSON.parse(storage?.getItem(key) ?? "{}");

function show() {
  storage?.setItem(key, JSON.stringify({ person, answers }));
  const done = answers.length === pairs.length;
  pairs.forEach((pair, i) => {
    pair.hidden = i !== answers.length;
    for (const video of pair.querySelectorAll("video")) {
      video.pause();
      if (i <= answers.length + 1) video.preload = "auto"; // load the next pair, too
    }
  });
  find("#question").hidden = done;
  find("#end").hidden = !done;
  find("#undo").disabled = !answers.length;
  find("output").textContent = answers.length + " of " + pairs.length + " answered";
  const lines = answers.map((answer, i) => [person, pairs[i].id, answer].join() + "\n");
  const table = "person,pair,answer\n" + lines.join("");
  const link = find("#download");
  find("[name=answer]").value = link ? table : answers.join(); // Mechanical Turk has one pair and its own table
  if (link) Object.assign(link, { href: "data:text/csv," + encodeURIComponent(table), download: "answers-" + person + ".csv" });
}

function choose(answer) {
  if (answers.length < pairs.length) answers.push(answer);
  show();
}

function undo() {
  answers.pop();
  show();
}

// Runs before each repaint. Starts the videos again when the first one has ended.
function update() {
  requestAnimationFrame(update);
  if (answers.length === pairs.length) return;
  const videos = [...pairs[answers.length].querySelectorAll("video")];
  if (videos[0].paused) videos[0].play().catch(() => {}); // fails if the browser needs a click first
  keepInStep(videos[0], videos.slice(1));
}

for (const figure of document.querySelectorAll("figure")) {
  figure.addEventListener("click", (event) => { if (event.detail < 2) choose(figure.dataset.answer); }); // a double click is one answer
}
find("#download")?.addEventListener("click", () => storage.removeItem(key)); // the next person on this computer starts again
find("#undo").addEventListener("click", undo);
document.addEventListener("keydown", (event) => {
  const action = { ArrowLeft: () => choose("a"), ArrowRight: () => choose("b"), Backspace: undo }[event.key];
  if (action && !event.repeat && !event.altKey) action();
});
show();
update();
