// Pictures of a camera or of a video file, to drive the model.

const HIGHEST = 480; // pixels; larger pictures are scaled down before the model sees them

export class Camera {
  constructor() {
    this.video = Object.assign(document.createElement('video'), { muted: true, loop: true, playsInline: true });
    this.canvas = new OffscreenCanvas(1, 1);
  }

  async open(file) {
    this.close();
    if (file) this.video.src = URL.createObjectURL(file);
    else {
      if (!navigator.mediaDevices) throw new Error('Browsers only allow cameras on https pages, and on localhost.');
      this.video.srcObject = await navigator.mediaDevices.getUserMedia({ video: { facingMode: 'user' } }).catch(() => {
        throw new Error('There is no camera that this page may use. You can open a video instead.');
      });
    }
    await this.video.play().catch(() => {
      throw new Error(`${file?.name ?? 'The camera'} shows no video that the browser can play.`);
    });
    this.mirrored = !file;
  }

  close() {
    this.video.srcObject?.getTracks().forEach(track => track.stop());
    if (this.video.src) URL.revokeObjectURL(this.video.src);
    this.video.srcObject = null;
    this.video.removeAttribute('src');
  }

  // Returns the current picture. With `width` and `height` it has this size, and what does not fit is cut off.
  picture(width, height) {
    const { videoWidth, videoHeight } = this.video, scale = Math.min(1, HIGHEST / videoHeight);
    width ??= Math.round(videoWidth * scale);
    height ??= Math.round(videoHeight * scale);
    [this.canvas.width, this.canvas.height] = [width, height];
    const context = this.canvas.getContext('2d', { willReadFrequently: true });
    const covering = Math.max(width / videoWidth, height / videoHeight), [w, h] = [videoWidth * covering, videoHeight * covering];
    if (this.mirrored) context.setTransform(-1, 0, 0, 1, width, 0); // people expect a mirror
    context.drawImage(this.video, (width - w) / 2, (height - h) / 2, w, h);
    return context.getImageData(0, 0, width, height);
  }
}
