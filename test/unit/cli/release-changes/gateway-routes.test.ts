import * as assert from 'uvu/assert';
import type { Survey } from '../../../../src/cli/release-changes/survey.ts';
import { releaseChanges } from '../../../../src/cli/release-changes/table.ts';
import { test } from '../../../support/uvu.ts';
import { testCa } from '../../api/certificates.ts';
import { gateway, route, to, view } from '../../routing/gateway/gateway-view.ts';

const { cert, key } = await (await testCa()).issue('CN=x');
const data = { 'tls.crt': Buffer.from(cert).toString('base64'), 'tls.key': Buffer.from(key).toString('base64') };

const https = (name: string, port: number) => ({ name, port, protocol: 'HTTPS', tls: { certificateRefs: [{ name }] } });
const at = (sectionName: string) => ({ name: 'g', sectionName });
const guarded = [
  { filters: [{ type: 'ExtensionRef', extensionRef: { group: 'traefik.io', kind: 'Middleware', name: 'auth' } }], ...to('a') },
];
const cors = (origin: string, allowCredentials: boolean) => ({
  filters: [{ type: 'CORS', cors: { allowOrigins: [origin], allowCredentials } }],
});

const objects: Record<string, readonly object[]> = {
  GatewayClass: view([]).classes,
  Gateway: [gateway('g', [https('cert', 443), https('gone', 8443)]), gateway('theirs', [{}], { gatewayClassName: 'other' })],
  Secret: [{ metadata: { namespace: 'default', name: 'cert' }, data }],
  HTTPRoute: [
    route('served', at('cert'), guarded),
    route('no-certificate', at('gone'), guarded),
    route('no-listener', at('typo'), guarded),
    route('open', at('typo'), [to('a')]),
    route('all', at('cert'), [{ ...cors('*', true), ...to('a') }]),
    route('of-backend', at('cert'), [to('a', cors('*', true))]),
    route('anonymous', at('cert'), [{ ...cors('*', false), ...to('a') }]),
    route('listed', at('cert'), [{ ...cors('https://a.test', true), ...to('a') }]),
    route('foreign', { name: 'theirs', sectionName: 'typo' }, [...guarded, cors('*', true)]),
  ],
};
const survey: Survey = { list: async ({ kind }) => (objects[kind] ?? []) as never };

for (const [name, expected] of Object.entries({
  'gateway-guards': ['HTTPRoute default/no-certificate', 'HTTPRoute default/no-listener'],
  'gateway-cors-credentials': ['HTTPRoute default/all', 'HTTPRoute default/of-backend'],
}))
  test(`${name} names only the affected routes of the built-in Gateways`, async () => {
    assert.equal(await releaseChanges.find((one) => one.name === name)!.affected(survey), expected);
  });

test.run();
