/** The node files of earlier releases, as today's readers see them after the migration. */
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import * as assert from 'uvu/assert';
import { migrateNodeFiles } from '../../../src/agent/migration.ts';
import { renameFullLog, rotatedFiles } from '../../../src/agent/pod-facts/linux/log-rotation.ts';
import { ImageRecords } from '../../../src/images/image-records.ts';
import { silentLogger } from '../../../src/lib/logging/logger.ts';
import { PathHistory } from '../../../src/network/pod/mesh/path-history.ts';
import { suite } from '../../support/uvu.ts';

const test = suite('the migration of node files');
let dataDir: string;

test.before.each(() => {
  dataDir = fs.mkdtempSync(join(tmpdir(), 'kontiki-migration-'));
});
test.after.each(() => fs.rmSync(dataDir, { recursive: true }));

const at = (path: string) => join(dataDir, path);
const read = (path: string) => fs.readFileSync(at(path), 'utf8');

function write(path: string, text: string): void {
  fs.mkdirSync(dirname(at(path)), { recursive: true, mode: 0o700 });
  fs.writeFileSync(at(path), text, { mode: 0o600 });
}

/** The second run must change nothing. */
async function migrate(): Promise<void> {
  const listing = () => fs.readdirSync(dataDir, { recursive: true }).map((name) => [name, fs.lstatSync(at(`${name}`)).ino]);
  await migrateNodeFiles(dataDir, silentLogger);
  const first = listing();
  await migrateNodeFiles(dataDir, silentLogger);
  assert.equal(listing(), first);
}

function writePod(uid: string): void {
  const pod = { metadata: { name: 'web', namespace: 'shop', uid } };
  write(`pods/${uid}/state.json`, JSON.stringify({ version: 1, pod, containers: { main: {}, unstarted: {} } }));
}

test("logs move to the kubelet's names while they are written, and become readable for shippers", async () => {
  writePod('u');
  write('pods/u/main/0.log.1', 'older');
  write('pods/u/main/0.log', 'before');
  const writer = fs.openSync(at('pods/u/main/0.log'), 'a');

  await migrate();
  fs.writeSync(writer, ', after');
  fs.closeSync(writer);

  const dir = 'logs/pods/shop_web_u/main';
  assert.is(read(`${dir}/0.log`), 'before, after');
  const [rotated] = await rotatedFiles(at('pods/u/main/0.log'));
  assert.is(fs.readFileSync(rotated!, 'utf8'), 'older');
  const modes = [at(dir), at(`${dir}/0.log`), rotated!].map((path) => fs.statSync(path).mode & 0o777);
  assert.equal(modes, [0o755, 0o640, 0o640]);

  await renameFullLog(at('pods/u/main/0.log'), 0);
  assert.is((await rotatedFiles(at('pods/u/main/0.log')))[0], `${rotated}.gz`);
});

test('a move that was cut off before its link is finished; a pod with a damaged record keeps its logs', async () => {
  write('pods/damaged/state.json', '{"vers');
  write('pods/damaged/main/0.log', 'kept');
  writePod('u');
  write('logs/pods/shop_web_u/main/0.log', 'moved');

  await migrate();
  assert.equal([read('pods/damaged/main/0.log'), read('pods/u/main/0.log')], ['kept', 'moved']);
});

test("an image record gets its VOLUMEs from the image's config, or has them unknown", async () => {
  const config = { entrypoint: [], cmd: ['run'], env: [], workingDir: '', user: '', stopSignal: '' };
  for (const [hex, document] of Object.entries({ a: '{"con', b: '{"config":{"Volumes":{"/db":{}}}}' })) {
    write(`images/records/${hex}.json`, JSON.stringify({ id: `sha256:${hex}`, config, diffIds: [], layerBytes: [] }));
    write(`images/configs/${hex}.json`, document);
  }
  write('images/records/b.json.new', '{"id": "cut off');

  await migrate();
  const records = new ImageRecords(at('images'), silentLogger);
  await records.open();
  assert.equal(records.get('sha256:a')?.config, config);
  assert.equal(records.get('sha256:b')?.config, { ...config, volumes: ['/db'], healthcheck: { test: [] } });
});

test('only a node that had pods and no path history inherits its paths', async () => {
  const inherits = async () => {
    await migrate();
    const history = new PathHistory(dataDir);
    await history.open();
    return history.isUpgrading;
  };
  assert.is(await inherits(), false, 'a new node');

  write('network/addresses.json', '{}');
  assert.is(await inherits(), false, 'its next start');

  write('network/paths.json', '');
  assert.is(await inherits(), false, 'a damaged history');

  fs.rmSync(at('network/paths.json'));
  assert.is(await inherits(), true);
});

test.run();
