/** Forecasts when a decreasing amount runs out, by extrapolating the last hours. Pure. */
const everyMs = 5 * 60_000;
const pastMsMax = 6 * 3_600_000;
/** A shorter trend, such as an import, may soon be over. */
const pastMsMin = 2 * 3_600_000;
/** The forecast horizon. */
const aheadMsMax = 72 * 3_600_000;

interface Look {
  atMs: number;
  left: number;
}

export class Trend {
  #looks: Look[] = [];

  note(atMs: number, left: number): void {
    const last = this.#looks.at(-1);
    if (last && atMs - last.atMs < everyMs) return;
    this.#looks = [...this.#looks.filter((look) => atMs - look.atMs <= pastMsMax), { atMs, left }];
  }

  /** Undefined when it is not expected to run out, or there is too little data. */
  endsInMs(): number | undefined {
    const [first, middle, last] = [this.#looks[0], this.#looks[Math.floor(this.#looks.length / 2)], this.#looks.at(-1)];
    if (!first || !middle || !last || last.atMs - first.atMs < pastMsMin) return undefined;
    // A burst, such as an image pull or an import, does not continue: the slower half counts.
    const perMs = Math.min(lossPerMs(first, middle), lossPerMs(middle, last));
    const leftMs = Math.max(0, last.left) / perMs;
    return perMs > 0 && leftMs <= aheadMsMax ? leftMs : undefined;
  }
}

const lossPerMs = (from: Look, to: Look) => (from.left - to.left) / (to.atMs - from.atMs);
