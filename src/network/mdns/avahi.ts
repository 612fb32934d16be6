/** Announces names through the host's avahi, which owns the mDNS port where it runs. */
import { readlink } from 'node:fs/promises';
import { KontikiError } from '../../lib/errors.ts';
import type { Link } from '../pod/kernel/ip-tool.ts';
import { Bus } from './bus.ts';
import type { NameState, NameWithAddresses, Publication, Publisher } from './types.ts';

const avahi = 'org.freedesktop.Avahi';
const groupInterface = `${avahi}.EntryGroup`;
/** AVAHI_PROTO_UNSPEC. */
const anyFamily = -1;
/** AVAHI_PUBLISH_NO_REVERSE: the address resolves to the host's own name. */
const noReverse = 16;
/** AVAHI_ENTRY_GROUP_…, as unsigned numbers. */
const states = { announced: 2, taken: 3, failed: 4 };

export const systemBus = '/run/dbus/system_bus_socket';

export class AvahiPublisher implements Publisher {
  readonly #bus: Bus;
  readonly #groups = new Map<string, (state: number) => void>();
  #isOpen = true;

  private constructor(bus: Bus) {
    this.#bus = bus;
    bus.onSignal = (path, member, [state]) => {
      if (member === 'StateChanged') this.#groups.get(path)?.(Number(state));
    };
  }

  /** Undefined if no avahi serves this host's networks. `onGone`: avahi has exited, and its publications are gone. */
  static async find(onGone: () => void, socket = systemBus): Promise<AvahiPublisher | undefined> {
    let found: AvahiPublisher | undefined;
    let bus: Bus;
    try {
      bus = await Bus.connect(socket, () => (found ? found.#ended(onGone) : undefined));
    } catch {
      // Many hosts have no D-Bus.
      return undefined;
    }
    try {
      const [pid] = await bus.request('GetConnectionUnixProcessID', avahi);
      // The bus may be shared across network namespaces, as between the nodes of a local cluster.
      const [theirs, ours] = await Promise.all([readlink(`/proc/${pid}/ns/net`), readlink('/proc/thread-self/ns/net')]);
      if (theirs === ours) {
        await bus.request('AddMatch', `type='signal',interface='${groupInterface}'`);
        await bus.request('AddMatch', `type='signal',member='NameOwnerChanged',arg0='${avahi}'`);
        found = new AvahiPublisher(bus);
        const { onSignal } = bus;
        bus.onSignal = (path, member, values) => (member === 'NameOwnerChanged' ? bus.close() : onSignal(path, member, values));
        return found;
      }
    } catch {
      // The name has no owner on the bus.
    }
    bus.close();
    return undefined;
  }

  async publish({ name, addresses }: NameWithAddresses, link: Link, onState: (state: NameState) => void): Promise<Publication> {
    const [group] = await this.#bus.call({ ...this.#at('/'), interface: `${avahi}.Server`, member: 'EntryGroupNew' });
    const groupTarget = { ...this.#at(String(group)), interface: groupInterface };
    const end = async () => {
      this.#groups.delete(groupTarget.path);
      await this.#bus.call({ ...groupTarget, member: 'Free' });
    };
    const reportState = (state: number) => {
      if (state === states.announced) onState({ type: 'announced' });
      else if (state === states.taken || state === states.failed) onState({ type: 'taken' });
    };
    this.#groups.set(groupTarget.path, reportState);
    try {
      for (const address of addresses) {
        const values = [link.ifindex, anyFamily, noReverse, name, address];
        await this.#bus.call({ ...groupTarget, member: 'AddAddress', signature: 'iiuss', values });
      }
      await this.#bus.call({ ...groupTarget, member: 'Commit' });
    } catch (error) {
      await end();
      // Another program on this host owns the name.
      if (!(error instanceof KontikiError) || error.fields.error !== `${avahi}.CollisionError`) throw error;
      onState({ type: 'taken' });
      return { end: async () => {} };
    }
    return { end };
  }

  #ended(onGone: () => void): void {
    if (this.#isOpen) onGone();
  }

  async close(): Promise<void> {
    this.#isOpen = false;
    this.#bus.close();
  }

  readonly #at = (path: string) => ({ destination: avahi, path });
}
