/** Shows the progress of a copy on standard error: in one line on a terminal, else in a new line every 10 s. */

import { readableBytes } from '../../machinery/values/words.ts';
import type { Progress } from '../../migrate-engine/progress.ts';
import { showProgress } from '../terminal/progress.ts';
import { stderr } from '../terminal/streams.ts';

export class CopyProgress implements Progress, Disposable {
  readonly #subject: string;
  readonly #timer = setInterval(() => this.#show(), process.stderr.isTTY ? 1_000 : 10_000).unref();
  #stage = { activity: 'starting', total: 0, skipped: 0, startMs: 0 };
  #bytes = 0;

  constructor(subject: string) {
    this.#subject = subject;
  }

  begin(activity: string, total = 0, skipped = 0): void {
    this.#stage = { activity, total, skipped, startMs: performance.now() };
    this.#bytes = 0;
    this.#show();
  }

  add(bytes: number): void {
    this.#bytes += bytes;
  }

  warn(text: string): void {
    stderr.write(`\n${text}\n`);
  }

  #show(): void {
    const { activity, total, skipped, startMs } = this.#stage;
    const done = skipped + this.#bytes;
    const perSecond = Math.ceil(this.#bytes / ((performance.now() - startMs) / 1000));

    const facts = [activity];
    if (total > 0) facts.push(`${Math.floor((100 * done) / total)} % of ${readableBytes(total)}`);
    else if (done > 0) facts.push(readableBytes(done));
    if (total > 0 && perSecond > 0)
      facts.push(`${readableBytes(perSecond)}/s`, `${Math.ceil((total - done) / perSecond / 60)} min left`);

    const line = `${this.#subject}: ${facts.join(', ')}`;
    if (process.stderr.isTTY) showProgress(line.slice(-((process.stderr.columns || 80) - 1)));
    else stderr.write(`${line}\n`);
  }

  [Symbol.dispose](): void {
    clearInterval(this.#timer);
    showProgress('');
  }
}
