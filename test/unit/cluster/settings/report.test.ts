import * as assert from 'uvu/assert';
import { parse } from 'yaml';
import schema from '../../../../cluster-config/schema.json' with { type: 'json' };
import { effectiveSettings, heldSections, overriddenKeys, workerReport } from '../../../../src/cluster/settings/plan.ts';
import { withCluster } from '../../../../src/cluster/settings/report.ts';
import { parseConfig } from '../../../../src/config/linux/load.ts';
import { settingsOf } from '../../../../src/config/reference.ts';
import { test } from '../../../support/uvu.ts';

const text = `
alerts: {receivers: [{type: ntfy, url: "https://a/b", token: of-file}]}
agent: {podsMax: 50}
scheduler: {rebalancing: {enabled: true}}`;
const file = parseConfig(text, 'x');
const ofFile = settingsOf(file, schema, parse(text), '/etc/kontiki/config.yaml');

test("each value comes with its source, and with the file's overridden value", () => {
  const spec = { alerts: { receivers: [{ type: 'ntfy', url: 'https://a/c', token: 'of-cluster' }] }, loadBalancer: {} };
  const { now } = effectiveSettings(file, spec);
  const shown = withCluster(ofFile, { now, held: heldSections(spec), unheeded: overriddenKeys(file, now) });
  const of = (wanted: string) => shown.find(({ key }) => key === wanted);
  assert.equal(of('alerts.receivers'), {
    key: 'alerts.receivers',
    value: [{ type: 'ntfy', url: 'https://a/…', token: '…' }],
    from: 'clustersettings/cluster',
    inFile: { value: [{ type: 'ntfy', url: 'https://a/…', token: '…' }], from: '/etc/kontiki/config.yaml' },
  });
  assert.equal(
    [of('loadBalancer.addresses')?.from, of('scheduler.rebalancing.enabled')?.from],
    ['default', '/etc/kontiki/config.yaml'],
  );
  assert.equal(
    shown.map(({ key }) => key),
    ofFile.map(({ key }) => key),
    'in the order of the file',
  );
});

test('without the daemon the file is shown, and its secrets are not', () => {
  const shown = withCluster(ofFile, undefined);
  assert.not.match(JSON.stringify(shown), /of-file|a\/b/);
  assert.is(shown.length, ofFile.length);
});

test('a worker knows the addresses of services, and of the rest only that the cluster decides', () => {
  const { builtIns, ingress } = file;
  const report = workerReport(file, {
    builtIns,
    ingress,
    held: ['alerts', 'loadBalancer'],
    loadBalancer: { addresses: ['192.0.2.1'] },
  });
  assert.equal([report.now.alerts, report.now.loadBalancer, report.unheeded], [undefined, { addresses: ['192.0.2.1'] }, []]);
  const shown = withCluster(ofFile, report).filter(({ key }) => key.startsWith('alerts'));
  assert.equal(shown, [{ key: 'alerts', value: undefined, from: 'clustersettings/cluster' }]);
  assert.equal(workerReport(file).now.alerts, file.alerts, 'nobody has told it anything yet');
});

test('a receiver of an unknown type is reported, and the others stay', () => {
  const known = { type: 'ntfy', url: 'https://a/c' };
  const { now, problems } = effectiveSettings(file, { alerts: { receivers: [{ type: 'future', url: 'https://a/d' }, known] } });
  assert.equal([now.alerts.receivers, problems.map(({ path }) => path)], [[known], ['alerts.receivers[0].type']]);
});

test.run();
