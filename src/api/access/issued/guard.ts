/** Ends the open watches, shells and other requests of revoked tokens. Those of a token that only expires go on. */
import type { Duplex } from 'node:stream';
import { tokenRecordOf } from '../../../machinery/access/credentials.ts';
import { isMadeBy } from '../../../machinery/access/user-access.ts';
import { unauthorized } from '../../../machinery/values/status.ts';
import type { StoreReader, Watch } from '../../../store/types.ts';
import { followPrefix } from '../../objects/follow-prefix.ts';
import type { User } from '../../requests/user.ts';
import { recordKeyOf } from './makers.ts';
import { madeByIn, revocationKey } from './records.ts';

/** A response, an HTTP/2 stream, or the socket of an upgraded request. */
export interface OpenRequest extends Pick<Duplex, 'destroyed'> {
  destroy(): void;
  once(event: 'close', listener: () => void): unknown;
}

export class TokenGuard {
  readonly #store: StoreReader;
  /** With the makers, since a request may outlast its token's record. */
  readonly #open = new Map<OpenRequest, { key: string; madeBy: string[] }>();
  readonly #watch: Watch;

  constructor(store: StoreReader) {
    this.#store = store;
    this.#watch = followPrefix(store, revocationKey, {
      // A snapshot may hide revocations.
      onReset: () => this.#end(({ key }) => !store.get(key)),
      onEvents: (events) => {
        for (const { record } of events) this.#end((held) => isMadeBy(held, Buffer.from(record.value).toString()));
      },
    });
  }

  close(): void {
    this.#watch.cancel();
  }

  /** StatusError 401 if the user's token was revoked since it was verified. */
  admit(user: User, request: OpenRequest): void {
    const key = user.certificate ? undefined : recordKeyOf(this.#store, user);
    if (key === undefined || request.destroyed) return;

    const stored = this.#store.get(key);
    if (!stored && tokenRecordOf(user) !== undefined) throw unauthorized();
    if (!stored) return;
    if (!this.#open.has(request)) request.once('close', () => this.#open.delete(request));
    this.#open.set(request, { key, madeBy: madeByIn(stored) });
  }

  #end(isRevoked: (held: { key: string; madeBy: string[] }) => boolean): void {
    for (const [request, held] of [...this.#open]) if (isRevoked(held)) request.destroy();
  }
}
