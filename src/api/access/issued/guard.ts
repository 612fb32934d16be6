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

interface Token {
  /** The key of its record. */
  key: string;
  /** Revoking any of these users revokes the token (makers.ts). Copied here, since a request may outlast the record. */
  madeBy: string[];
}

export class TokenGuard {
  readonly #store: StoreReader;
  readonly #open = new Map<OpenRequest, Token>();
  readonly #watch: Watch;

  constructor(store: StoreReader) {
    this.#store = store;
    this.#watch = followPrefix(store, revocationKey, {
      // A snapshot skips the events of revocations, so a token without a record counts as revoked.
      onReset: () => this.#destroyWhere(({ key }) => !store.get(key)),
      onEvents: (events) => {
        for (const { record } of events) {
          const revokedUser = Buffer.from(record.value).toString();
          this.#destroyWhere((token) => isMadeBy(token, revokedUser));
        }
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
    const mustHaveRecord = tokenRecordOf(user) !== undefined;
    if (!stored && mustHaveRecord) throw unauthorized();
    if (!stored) return;

    if (!this.#open.has(request)) request.once('close', () => this.#open.delete(request));
    this.#open.set(request, { key, madeBy: madeByIn(stored) });
  }

  #destroyWhere(isRevoked: (token: Token) => boolean): void {
    for (const [request, token] of [...this.#open]) if (isRevoked(token)) request.destroy();
  }
}
