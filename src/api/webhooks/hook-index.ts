/** A cache of one phase's webhooks in calling order, fed by a watch on this peer's store. */
import type { ValidatingWebhookConfiguration } from '../../machinery/kinds/kind-types.ts';
import type { StoreReader, StoreRecord, Watch } from '../../store/types.ts';
import { followPrefix } from '../objects/follow-prefix.ts';
import { objectOf } from '../objects/stored-objects.ts';
import type { Hook, Phase, Webhook } from './types.ts';

export class HookIndex {
  readonly #configurations = new Map<string, Hook[]>();
  #hooks: Hook[] = [];
  readonly #watch: Watch;

  constructor(store: StoreReader, phase: Phase) {
    this.#watch = followPrefix(store, `/registry/admissionregistration.k8s.io/${phase}webhookconfigurations/`, {
      onReset: (records) => {
        this.#configurations.clear();
        for (const record of records) this.#configurations.set(record.key, hooksOf(record));
        this.#order();
      },
      onEvents: (events) => {
        for (const { type, record } of events) {
          if (type === 'put') this.#configurations.set(record.key, hooksOf(record));
          else this.#configurations.delete(record.key);
        }
        this.#order();
      },
    });
  }

  /** The webhooks by the name of their configuration, then in its order. */
  get hooks(): readonly Hook[] {
    return this.#hooks;
  }

  close(): void {
    this.#watch.cancel();
  }

  #order(): void {
    const sorted = [...this.#configurations].sort(([a], [b]) => (a < b ? -1 : 1));
    this.#hooks = sorted.flatMap(([, hooks]) => hooks);
  }
}

function hooksOf(record: StoreRecord): Hook[] {
  const { metadata, webhooks = [] } = objectOf(record) as ValidatingWebhookConfiguration;
  return webhooks.map((webhook, index) => ({
    configuration: metadata.name,
    id: `${metadata.name}/${webhook.name}/${index}`,
    webhook: webhook as Webhook,
    record,
  }));
}
