/** Asks `why` about the routes of call-cases.ts. `only`: the one namespace in which the user has permissions. */
import * as r from '../../../../src/machinery/resources/resources.ts';
import { failure } from '../../../../src/machinery/values/status.ts';
import type { GatewayRoute } from '../../../../src/routing/gateway/types.ts';
import { explainer } from '../../../../src/why/index.ts';
import { gatewayRouteMistakes } from '../../../../src/why/network/access-paths.ts';
import { Sources, type SourcesOptions } from '../../../../src/why/sources.ts';
import { ManualClock } from '../../../support/manual-clock.ts';
import { testClient } from '../../api/test-client.ts';
import * as c from '../../network/ingress/call-cases.ts';

const resolved: Record<string, string[]> = {
  'outside.test': [c.ips.outside],
  'sso.test': [c.ips.service],
  'pod.test': [c.ips.web],
};

async function clientOf(all: readonly c.Stored[], only?: string) {
  const client = await testClient();
  for (const [resource, object] of all) await client.put(resource, object);

  client.intercept = ({ namespace }) => {
    if (only && namespace && namespace !== only) throw failure(403, 'Forbidden', 'forbidden');
  };
  const create = client.create.bind(client);
  client.create = async (resource, object, options) => {
    if (resource.resource !== r.selfSubjectAccessReviews.resource) return create(resource, object, options);
    const { namespace } = (object as { spec?: { resourceAttributes?: { namespace?: string } } }).spec?.resourceAttributes ?? {};
    return { status: { allowed: !only || namespace === only } } as never;
  };
  return client;
}

const optionsOf = (all: readonly c.Stored[]) => ({ listAll: c.listOf(all), resolve: async (name: string) => resolved[name] });
const { signal } = new AbortController();

export async function explainedIn(all: readonly c.Stored[], of: string, only?: string) {
  const explain = explainer({
    ...{ decisions: async () => () => [], probePort: async () => undefined, usage: async () => ({ items: [], missing: [] }) },
    ...{ ...optionsOf(all), clock: new ManualClock() },
  });
  return explain({ query: new URLSearchParams({ of, namespace: 'shop' }), client: await clientOf(all, only), signal });
}

export async function mistakesIn(all: readonly c.Stored[], route: object, only?: string) {
  const options = { ...optionsOf(all), client: await clientOf(all, only), signal };
  return gatewayRouteMistakes(route as GatewayRoute, new Sources(options as unknown as SourcesOptions));
}
