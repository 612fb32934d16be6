/**
 * Lets nobody in with a revoked certificate, and ends what somebody has open with it: watches, shells, whole connections. It also sees to it that
 * the registry knows when a certificate was last used.
 */
import type { EventEmitter } from 'node:events';
import type { Logger } from '../../../lib/logger.ts';
import { fingerprintOf } from '../../../machinery/access/credentials.ts';
import { failure } from '../../../machinery/status.ts';
import type { User } from '../../requests/user.ts';
import type { CertificateRegistry } from './registry.ts';

/** A use that cannot be written within this time is written with a later one. */
const noteMsMax = 10_000;

/** A socket, or an HTTP/2 session with all its streams. */
export interface Connection extends Pick<EventEmitter, 'once'> {
  destroy(): void;
  remoteAddress?: string | undefined;
  /** An HTTP/2 session has the address here. */
  socket?: { remoteAddress?: string | undefined };
}

interface Held {
  user: User;
  connections: Set<Connection>;
}

export class CertificateGuard {
  readonly #registry: CertificateRegistry;
  readonly #logger: Logger;
  /** Keyed by fingerprint. */
  readonly #held = new Map<string, Held>();
  /** Certificates whose use is being written. */
  readonly #noting = new Set<string>();

  constructor(options: { registry: CertificateRegistry; logger: Logger }) {
    this.#registry = options.registry;
    this.#logger = options.logger;
    this.#registry.onChange(() => this.#endRevoked());
  }

  /**
   * Returns the user. StatusError 401 when the certificate behind them, or behind their session, was revoked; if that happens later, `connection`
   * is destroyed, unless `lasting` has closed before.
   */
  async admit(user: User, connection: Connection, lasting: Pick<EventEmitter, 'once'>, signal: AbortSignal): Promise<User> {
    const id = fingerprintOf(user);
    if (id === undefined) return user;
    // The record of a new certificate may be on its way to this machine, when earlier ones of the same name were revoked.
    if (this.#registry.refuses(user) && !this.#registry.find(id)) await this.#registry.catchUp(signal);
    if (this.#registry.refuses(user)) throw revoked(user);
    this.#hold(id, user, connection, lasting);
    const address = addressOf(connection);
    if (this.#registry.isUseNews(user, address) && !this.#noting.has(id)) void this.#note(id, user, address);
    return user;
  }

  #hold(id: string, user: User, connection: Connection, lasting: Pick<EventEmitter, 'once'>): void {
    const held = this.#held.get(id) ?? { user, connections: new Set() };
    if (held.connections.has(connection)) return;
    this.#held.set(id, held);
    held.connections.add(connection);
    lasting.once('close', () => {
      held.connections.delete(connection);
      if (held.connections.size === 0 && this.#held.get(id) === held) this.#held.delete(id);
    });
  }

  #endRevoked(): void {
    for (const { user, connections } of [...this.#held.values()]) {
      if (!this.#registry.refuses(user)) continue;
      this.#logger.info({ user: user.name, connections: connections.size }, 'certificate revoked, closing its connections');
      for (const connection of [...connections]) connection.destroy();
    }
  }

  async #note(id: string, user: User, address: string | undefined): Promise<void> {
    this.#noting.add(id);
    try {
      await this.#registry.noteUse(user, AbortSignal.timeout(noteMsMax), address);
    } catch (error) {
      this.#logger.debug({ error, user: user.name }, 'failed to record the use of a certificate');
    } finally {
      this.#noting.delete(id);
    }
  }
}

/** Undefined for this machine's own. */
function addressOf({ remoteAddress, socket }: Connection): string | undefined {
  const address = (remoteAddress ?? socket?.remoteAddress)?.replace(/^::ffff:/, '');
  return address === '::1' || address?.startsWith('127.') ? undefined : address;
}

const revoked = ({ name }: User) => failure(401, 'Unauthorized', `the certificate of ${name} was revoked`);
