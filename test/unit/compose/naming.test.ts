/** Projects that share a namespace. */
import * as assert from 'uvu/assert';
import type { Converted } from '../../../src/compose/convert.ts';
import type { EndpointSlice, KubeObject, Service } from '../../../src/machinery/kinds/types.ts';
import { dnsScopeAnnotation } from '../../../src/machinery/pods/compose-options.ts';
import { Zone } from '../../../src/network/dns/zone.ts';
import { test } from '../../support/uvu.ts';
import { converted, namesOf, objectOf, podOf } from './project-of.ts';

const file = `
services:
  my_db:
    image: db
    volumes: ["data:/data", /cache, "./conf:/conf:ro"]
    secrets: [password]
    labels: ["traefik.http.routers.a.rule=Host(\`a.test\`)"]
    expose: [80]
volumes: {data: }
secrets: {password: {file: conf}}`;
const files = { conf: 'text' };
const deploy = (name: string, deployed: KubeObject[]) => converted(file, { name, deployed, files });
const claimsOf = ({ objects }: Converted) => objects.filter(({ kind }) => kind === 'PersistentVolumeClaim');

const bank = deploy('bank', []);
const wiki = deploy('wiki', bank.objects);

test('two projects share no object, and each keeps its names', () => {
  assert.equal(
    namesOf(wiki).filter((name) => namesOf(bank).includes(name)),
    [],
  );
  assert.equal(deploy('bank', [...bank.objects, ...wiki.objects]).objects, bank.objects);
  assert.equal(deploy('wiki', wiki.objects).objects, wiki.objects);
  assert.equal(claimsOf(deploy('wiki', claimsOf(wiki))), claimsOf(wiki));
});

test("a name resolves to the project's own service, even while that has no pod", () => {
  const zone = new Zone('cluster.local');
  const serve = (service: Service, ips: string[]) => {
    const slice = { addressType: 'IPv4', endpoints: ips.map((ip) => ({ addresses: [ip] })) } as EndpointSlice;
    zone.set({ ...service, metadata: { ...service.metadata, namespace: 'team' } }, [slice]);
  };
  const resolve = (name: string) =>
    zone.resolve(`${name}.team.svc.cluster.local`, 'A')?.answers.map((one) => 'data' in one && one.data);
  const scope = podOf(wiki, 'StatefulSet/wiki--my-db').metadata.annotations?.[dnsScopeAnnotation];
  serve(objectOf(bank, 'Service/my-db'), ['10.42.0.1']);

  for (const ips of [['10.42.0.2'], []]) {
    serve(objectOf(wiki, 'Service/wiki--my-db'), ips);
    for (const name of ['my_db', 'my-db']) assert.equal([resolve(name), resolve(`${name}.${scope}`)], [['10.42.0.1'], ips]);
  }
  assert.equal(resolve(`bank-my_db-1.${scope}`), ['10.42.0.1']);
});

test.run();
