/** Records an Event on each object whose host another namespace uses too. */
import type { EventRecorder } from '../../machinery/client/events.ts';
import { type HostObjects, hostUses } from '../../routing/hosts/host-uses.ts';
import { HostIndex, sharedHostMessages } from '../../routing/hosts/shared-hosts.ts';

export class SharedHostEvents {
  readonly #recorder: Pick<EventRecorder, 'record'>;
  /** The messages that still apply, by the object's UID. */
  #reported = new Map<string | undefined, readonly string[]>();

  constructor(recorder: Pick<EventRecorder, 'record'>) {
    this.#recorder = recorder;
  }

  report(objects: HostObjects): void {
    const index = new HostIndex(hostUses(objects));
    const before = this.#reported;
    this.#reported = new Map();

    for (const object of index.objects) {
      const { uid } = object.metadata;
      const messages = sharedHostMessages(index.sharedBy(object));
      if (messages.length > 0) this.#reported.set(uid, messages);

      for (const message of messages) {
        if (!before.get(uid)?.includes(message)) this.#recorder.record(object, 'Warning', 'HostShared', message);
      }
    }
  }
}
