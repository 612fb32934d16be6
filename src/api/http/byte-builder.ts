/** Builds a buffer from many pieces of text and bytes, without allocating for each. Grows to the size of the largest `take`. */
const firstBytes = 4 * 1024;
/** A chunk of 64 KiB and the piece that exceeds it. From 128 KiB on, every buffer would need new memory pages. */
const usualBytes = 72 * 1024;
/** The most UTF-8 bytes for one unit of a JavaScript string. */
const bytesPerUnit = 3;

export class ByteBuilder {
  #bytes = Buffer.alloc(0);
  #length = 0;
  #nextBytes = firstBytes;

  /** Bytes since the last `take`. */
  get length(): number {
    return this.#length;
  }

  text(text: string): void {
    this.#reserve(text.length * bytesPerUnit);
    this.#length += this.#bytes.write(text, this.#length);
  }

  /** Adds a short ASCII string: a call into the runtime would take longer than copying them here. */
  ascii(text: string): void {
    this.#reserve(text.length);
    const bytes = this.#bytes;
    let at = this.#length;
    for (let index = 0; index < text.length; index++) bytes[at++] = text.charCodeAt(index);
    this.#length = at;
  }

  /** `from` inclusive, `to` exclusive. */
  copy(source: Buffer, from: number, to: number): void {
    this.#reserve(to - from);
    this.#length += source.copy(this.#bytes, this.#length, from, to);
  }

  /** Returns the content and starts anew with fresh memory. */
  take(): Buffer {
    const taken = this.#bytes.subarray(0, this.#length);
    this.#nextBytes = Math.min(this.#bytes.length, usualBytes);
    this.#bytes = Buffer.alloc(0);
    this.#length = 0;
    return taken;
  }

  #reserve(bytes: number): void {
    const needed = this.#length + bytes;
    if (needed <= this.#bytes.length) return;
    const grown = Buffer.allocUnsafeSlow(Math.max(this.#nextBytes, Math.min(this.#bytes.length * 2, usualBytes), needed));
    this.#bytes.copy(grown, 0, 0, this.#length);
    this.#bytes = grown;
  }
}
