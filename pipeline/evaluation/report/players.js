// The large video of each clip has the controls, and the others follow it. A click on one of them enlarges it.

const players = [...document.querySelectorAll(".player")];

function enlarge(chosen) {
  for (const figure of chosen.parentElement.children) {
    const video = figure.querySelector("video");
    figure.classList.toggle("large", figure === chosen);
    video.controls = video.loop = figure === chosen;
  }
}

function update() {
  requestAnimationFrame(update);
  for (const player of players) keepInStep(player.querySelector(".large video"), player.querySelectorAll("figure:not(.large) video"));
}

for (const figure of document.querySelectorAll(".player figure")) figure.addEventListener("click", () => enlarge(figure));
for (const player of players) enlarge(player.querySelector("figure"));
if (!matchMedia("(prefers-reduced-motion: reduce)").matches) players[0].querySelector("video").play().catch(() => {});
update();
