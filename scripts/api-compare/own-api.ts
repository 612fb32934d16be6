/** The documents that Kontiki serves about its built-in kinds, as clients get them. */
import { Discovery } from '../../src/api/http/discovery.ts';
import { commandHeader } from '../../src/api/http/old-versions.ts';
import { kinds } from '../../src/api/kinds/index.ts';
import { KindTable } from '../../src/api/objects/kind-table.ts';
import { openApiV3Document, openApiV3Index } from '../../src/api/openapi/openapi.ts';
import { openApiV2Part } from '../../src/api/openapi/v2.ts';
import type { Exchange } from '../../src/api/requests/exchange.ts';
import { type ApiDescription, type DocumentForm, describeApi, joinDescriptions } from './description.ts';

type Json = Record<string, unknown>;

function v3Documents(): Json[] {
  return Object.keys(openApiV3Index(kinds).paths).map((path) => openApiV3Document(path.replace(/^apis?\//, ''), kinds) as Json);
}

function discoveryDocuments(): Json[] {
  const table = new KindTable(kinds);
  const discovery = new Discovery(table, { groups: () => table.groups(), discovery: { resources: () => undefined } as never });
  const accept = 'application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList';
  // Includes the old versions, as the other documents do.
  const headers: Record<string, string> = { accept, [commandHeader]: 'kubectl get' };
  const exchange = { header: (name: string) => headers[name] ?? '' } as Exchange;
  return ['/api', '/apis'].map((path) => discovery.find(path, exchange)?.body as Json);
}

export function ownApi(form: DocumentForm): ApiDescription {
  const documents = {
    'OpenAPI v2': () => v3Documents().map((document) => ({ swagger: '2.0', ...openApiV2Part(document) })),
    'OpenAPI v3': v3Documents,
    discovery: discoveryDocuments,
  }[form]();
  return joinDescriptions(
    form,
    documents.map(describeApi).filter((part) => part !== undefined),
  );
}
