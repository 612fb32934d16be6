/** Reports the external IPs at which nodes do not serve a Service, because another holds the address or the port. */
import type { EventRecorder } from '../../machinery/client/events.ts';
import { keyOf } from '../../machinery/client/informer.ts';
import type { Service } from '../../machinery/kinds/types.ts';
import { AddressHolders, externalIpFix } from '../../machinery/network/address-holders.ts';
import { changesAddresses } from '../address-changes.ts';
import type { ControllerContext } from '../context.ts';

const externalIndex = 'has-external-ips';
/** Further obstacles of a Service are reported when these are gone. */
const obstaclesMax = 3;

export class ExternalIps {
  readonly #context: ControllerContext;
  readonly #recorder: EventRecorder;
  /** The last message, by uid. */
  readonly #reported = new Map<string | undefined, string>();
  #holders: AddressHolders | undefined;

  /** `enqueue` must lead to a `report` for the Service. */
  constructor(context: ControllerContext, recorder: EventRecorder, enqueue: (key: string) => void) {
    this.#context = context;
    this.#recorder = recorder;

    const { services, nodes } = context;
    const reset = () => {
      this.#holders = undefined;
      if (services.isSynced) for (const service of services.byIndex(externalIndex, '')) enqueue(keyOf(service));
    };
    services.addIndex(externalIndex, ({ spec }) => (spec?.externalIPs?.length ? [''] : []));
    services.onChange(({ type, object }) => {
      if (type === 'deleted' || !object.spec?.externalIPs?.length) this.#reported.delete(object.metadata.uid);
      else enqueue(keyOf(object));
      reset();
    });
    nodes.onChange((change) => changesAddresses(change) && reset());
  }

  get holders(): AddressHolders {
    const { services, nodes } = this.#context;
    this.#holders ??= new AddressHolders(services.list(), nodes.list());
    return this.#holders;
  }

  report(service: Service): void {
    if (!service.spec?.externalIPs?.length || this.#context.isDisabled('service-proxy')) return;

    const obstacles = this.holders.externalIpObstacles(service).take(obstaclesMax).toArray().join('; ');
    if (obstacles === this.#reported.get(service.metadata.uid)) return;
    this.#reported.set(service.metadata.uid, obstacles);
    if (!obstacles) return;

    const message = `The Service is not served at an external IP: ${obstacles}. To fix it, ${externalIpFix}`;
    this.#recorder.record(service, 'Warning', 'ExternalIPUnavailable', message);
  }
}
