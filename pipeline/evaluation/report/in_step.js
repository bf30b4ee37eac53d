"use strict";

// Lets the other videos show the same frame as the first one. Call it before each repaint.
function keepInStep(first, others) {
  for (const video of others) {
    const late = first.currentTime - video.currentTime; // in seconds
    const stops = first.paused && !video.paused;
    if (stops) {
      video.pause();
      first.currentTime = first.currentTime; // a video that has just stopped can show another frame than its time says
    }
    if (stops || (Math.abs(late) > (first.paused ? 0.001 : 0.3) && !video.seeking)) video.currentTime = first.currentTime;
    // Play up to 30 % faster or slower to catch up.
    video.playbackRate = first.playbackRate * (1 + Math.max(-0.3, Math.min(0.3, 8 * late)));
    if (!first.paused && video.paused && !video.ended) video.play().catch(() => {}); // fails if the browser needs a click first
  }
}
