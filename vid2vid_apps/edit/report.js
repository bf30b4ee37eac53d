// The footage before the edit lies over the result, and is cut off at the slider.
const [compare, after, before, slider] = ["compare", "after", "before", "slider"].map(id => document.getElementById(id));

function update() {
  requestAnimationFrame(update);
  compare.style.setProperty("--border", `${slider.value}%`);
  keepInStep(after, [before]);
}

if (!matchMedia("(prefers-reduced-motion: reduce)").matches) after.play().catch(() => {});
update();
