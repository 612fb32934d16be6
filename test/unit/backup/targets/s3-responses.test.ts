/** What the S3 client sends, and what it makes of the responses of other servers and of proxies. */
import type { IncomingMessage, OutgoingHttpHeaders } from 'node:http';
import { buffer } from 'node:stream/consumers';
import * as assert from 'uvu/assert';
import { oneChunk } from '../../../../src/backup/chunks.ts';
import { S3Target } from '../../../../src/backup/targets/s3.ts';
import { S3Client } from '../../../../src/backup/targets/s3-client.ts';
import { errorCode, errorMessage } from '../../../../src/lib/errors.ts';
import type { Clock } from '../../../../src/lib/time/clock.ts';
import { accessKey, type S3Server, startS3Server } from '../../../support/s3-server.ts';
import { test } from '../../../support/uvu.ts';

const instant: Clock = {
  wallMs: () => Date.now(),
  monotonicMs: () => 0,
  setTimer(_, then) {
    setImmediate(then);
    return { cancel: () => undefined };
  },
};

let server: S3Server;
let target: S3Target;

function open(): S3Target {
  const credentials = { accessKeyId: accessKey.id, secretAccessKey: accessKey.secret };
  const settings = { endpoint: server.url, region: 'us-east-1', addressing: 'auto' as const };
  return new S3Target({
    client: new S3Client({ bucket: 'backups', settings, credentials, clock: instant }),
    prefix: 'k/',
    partBytes: 4,
  });
}

test.before.each(async () => {
  server = await startS3Server();
  target = open();
});
test.after.each(() => server.close());

type Reply = [status: number, body?: string, headers?: OutgoingHttpHeaders];

/** The server handles the requests for which `reply` has none. */
function respond(reply: (query: URLSearchParams, request: IncomingMessage) => Reply | false | undefined): void {
  server.disturb = (request, response) => {
    const [status, body = '', headers] = reply(new URL(request.url!, server.url).searchParams, request) || [];
    if (status) response.writeHead(status, { 'content-length': Buffer.byteLength(body), ...headers }).end(body);
    return Boolean(status);
  };
}

const put = (name: string, text: string) => target.write(name, oneChunk(Buffer.from(text)), buffer);
const error = (code: string, message = '', more = '') =>
  `<Error><Code>${code}</Code><Message>${message}</Message>${more}</Error>`;
const page = (keys: string[], isTruncated: boolean, token?: string) =>
  [
    `<?xml version="1.0"?>\n<ListBucketResult><IsTruncated>${isTruncated}</IsTruncated>`,
    token === undefined ? '' : `<NextContinuationToken>${token}</NextContinuationToken>`,
    ...keys.map((key) => `<Contents><Key>k/${key}</Key><Size>1</Size><Owner><ID>x</ID></Owner></Contents>`),
    '</ListBucketResult>\n',
  ].join('');
const listed = () => target.list('').then((files) => files.map(({ name }) => name).join(), errorCode);

test('no signed header is one that proxies drop, and paths are encoded as they are signed', async () => {
  respond((_, { headers }) => {
    if (headers['content-length'] === '0') delete headers['content-length'];
    return undefined;
  });
  for (const text of ['', 'several parts']) await put("(a)!*' +~", text);
  await target.remove("(a)!*' +~");
  assert.is(await listed(), '');
  assert.ok(server.requests.includes('DELETE /backups/k/%28a%29%21%2A%27%20%2B~'));
});

test('a listing ends when it is not truncated, whatever its token, and continues after an empty page', async () => {
  for (const last of [undefined, '', 'more']) {
    const pages: Record<string, string> = {
      '': page(['a'], true, '1+/='),
      '1+/=': page([], true, '2'),
      2: page(['b'], false, last),
    };
    respond((query) => [200, pages[query.get('continuation-token') ?? '']]);
    assert.is(await listed(), 'a,b');
  }
  assert.is(server.requests.length, 9);
});

const brokenListings: Record<string, [reply: (count: number) => Reply, requestsMax: number]> = {
  'is truncated without a token': [() => [200, page(['a'], true)], 1],
  'is truncated with an empty token': [() => [200, page(['a'], true, '')], 1],
  'repeats its token': [(count) => [200, page([`${count}`], true, 'x')], 2],
  'cycles through tokens': [(count) => [200, page([], true, `${count % 3}`)], 4],
  'repeats its files with new tokens': [(count) => [200, page(['a'], true, `${count}`)], 2],
  'has empty pages without end': [(count) => [200, page([], true, `${count}`)], 1_000],
  'is cut off': [() => [200, page(['a', 'b'], false).split('<Contents><Key>k/b')[0]], 5],
  'is empty': [() => [200], 1],
  'is a web page': [() => [200, '<!doctype html><html><body>Sign in</body></html>'], 1],
  'is that of the buckets': [() => [200, '<ListAllMyBucketsResult></ListAllMyBucketsResult>'], 1],
  'is an error with status 200': [() => [200, error('InternalError')], 5],
  'is not found': [() => [404, '404 page not found'], 1],
  'is taken for an object': [() => [404, error('NoSuchKey')], 1],
};
for (const [what, [reply, requestsMax]] of Object.entries(brokenListings)) {
  test(`a listing that ${what} is an error`, async () => {
    respond(() => reply(server.requests.length));
    assert.match(String(await listed()), /^(Server|Unsupported)$/);
    assert.ok(server.requests.length <= requestsMax, `${server.requests.length} requests`);
  });
}

test('directories are found although the server ignores the delimiter', async () => {
  respond(() => [200, page(['a', 'b/c', 'b/d/e'], false)]);
  assert.equal([await listed(), await target.dirs('')], ['a', ['b']]);
});

test('the unfinished uploads of all pages are removed', async () => {
  const uploads = (id: string, more: string) => `<R><Upload><Key>k/a</Key><UploadId>${id}</UploadId></Upload>${more}</R>`;
  const next = '<IsTruncated>true</IsTruncated><NextKeyMarker>k/a</NextKeyMarker><NextUploadIdMarker>1</NextUploadIdMarker>';
  for (const id of ['1', '2']) server.uploads.set(id, { key: 'k/a', parts: new Map() });
  respond(
    (query) => query.has('uploads') && [200, query.get('upload-id-marker') === '1' ? uploads('2', '') : uploads('1', next)],
  );
  await target.tidy('', () => true);
  assert.is(server.uploads.size, 0);
});

test('a proxy without a route is an outage, and neither a missing nor a damaged nor a removed file', async () => {
  const replies: Reply[] = [[404, '404 page not found'], [200], [200, '<html></html>', { 'content-type': 'text/html' }]];
  await put('a', 'abc');
  for (const reply of replies) {
    for (let failures of [1, 12]) {
      respond(() => failures-- > 0 && reply);
      assert.is(String(await buffer(target.read('a'))), 'abc');
    }
  }

  let failures = 3;
  respond(() => failures-- > 0 && replies[0]);
  await target.remove('a');
  assert.is(server.objects.size, 0);
  respond((query) => query.size === 0 && [404, '<html>A page of the proxy</html>']);
  assert.is(await buffer(target.read('a')).catch(errorCode), 'NoSuchBackup');
});

test('the completion of an upload is repeated if it fails after status 200', async () => {
  let failures = 1;
  respond((query, { method }) => method === 'POST' && query.has('uploadId') && failures-- > 0 && [200, error('InternalError')]);
  assert.is(String(await put('a', 'several parts')), 'several parts');
});

test('an error names its cause, and the key only if that can be the cause', async () => {
  const cases: [Reply, code: string, named: RegExp][] = [
    [
      [400, error('AuthorizationHeaderMalformed', 'unexpected scope', '<Region>garage</Region>')],
      'Server',
      /AWS_REGION to garage/,
    ],
    [[301, error('PermanentRedirect'), { 'x-amz-bucket-region': 'eu-west-1' }], 'Server', /to eu-west-1/],
    [[308, '', { location: 'https://s3.test/backups' }], 'Server', /https:\/\/s3.test:/],
    [[400, 'Client sent an HTTP request to an HTTPS server.'], 'Server', /https:\/\/$/],
    [[413, '<html>Too large</html>'], 'Server', /proxy.* 16 MiB/],
    [[403, '<html>Blocked</html>'], 'Server', /proxy/],
    [[403, error('AccessDenied', 'Cannot upload files, storage cap exceeded.')], 'Full', /space/],
    [[403, error('AccessDenied', 'Forbidden: Bucket size quota is reached')], 'Full', /space/],
    [[403, error('AccessDenied', 'Transaction cap exceeded')], 'Server', /caps/],
    [[403, error('SignatureDoesNotMatch', 'Check your key')], 'Server', /proxy/],
    [[403, error('AccessDenied', 'Forbidden: Invalid signature')], 'Server', /proxy/],
  ];
  await target.checkWritable();
  for (const [reply, code, named] of cases) {
    respond(() => reply);
    const failure = await put('a', 'x').catch((thrown: unknown) => thrown);
    assert.is(errorCode(failure), code);
    assert.match(errorMessage(failure), named);
    assert.not.match(errorMessage(failure), /secret|your key|access key|permission/);
  }
  assert.match(await open().checkWritable().then(String, errorMessage), /secret access key is wrong, or a proxy/);
});

test('an examination tests writing, leaves no file, and accepts an account that cannot delete', async () => {
  assert.equal([await target.examine('write'), server.objects.size], [[], 0]);
  const denying = (denied: string) => respond((_, { method }) => method === denied && [403, error('AccessDenied')]);
  denying('PUT');
  assert.equal([await target.examine('read'), await target.examine('write').catch(errorCode)], [[], 'Server']);
  denying('DELETE');
  assert.is((await target.examine('write'))[0]?.code, 'CannotDelete');
  assert.is(await target.remove('a').catch(errorCode), 'Credentials');
});

test('a versioned bucket needs a rule that frees all pruned files, and not too soon', async () => {
  const noncurrent = (days: number, more = '') =>
    `<NoncurrentVersionExpiration><NoncurrentDays>${days}</NoncurrentDays>${more}</NoncurrentVersionExpiration>`;
  const rule = (filter: string, action: string, status = 'Enabled'): Reply => [
    200,
    `<LifecycleConfiguration><Rule><Status>${status}</Status><Filter>${filter}</Filter>${action}</Rule></LifecycleConfiguration>`,
  ];
  const cases: [lifecycle: Reply, advice: string][] = [
    [[404, error('NoSuchLifecycleConfiguration')], 'KeepsVersions'],
    [[403, error('AccessDenied')], 'RulesUnknown'],
    [[500, error('InternalError')], 'RulesUnknown'],
    [rule('', noncurrent(30)), ''],
    [
      rule(
        '<Prefix>k/</Prefix>',
        `${noncurrent(30)}<Expiration><ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker></Expiration>`,
      ),
      '',
    ],
    [rule('', noncurrent(30), 'Disabled'), 'KeepsVersions'],
    [rule('<Prefix>other/</Prefix>', noncurrent(1)), 'KeepsVersions'],
    [rule('<And><Prefix>k/volumes/</Prefix></And>', noncurrent(30)), 'KeepsVersions'],
    [rule('<Tag><Key>a</Key><Value>b</Value></Tag>', noncurrent(30)), 'KeepsVersions'],
    [rule('<ObjectSizeLessThan>100</ObjectSizeLessThan>', noncurrent(30)), 'KeepsVersions'],
    [rule('', noncurrent(30, '<NewerNoncurrentVersions>1</NewerNoncurrentVersions>')), 'KeepsVersions'],
    [rule('', noncurrent(1)), 'ShortProtection'],
    [rule('', '<Expiration><Days>90</Days></Expiration>'), 'ExpiresBackups,KeepsVersions'],
  ];
  const advice = async () => (await target.examine('read')).map(({ code }) => code).join();
  const versioning: Reply = [200, '<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>'];
  for (const [lifecycle, expected] of cases) {
    respond((query) => (query.has('versioning') ? versioning : query.has('lifecycle') && lifecycle));
    assert.is(await advice(), expected, lifecycle[1]);
  }

  // An account with only the permissions that backups need.
  await put('2027-01-05T140000Z-0a1b2c3d.snapshot', 'x');
  for (const [version, expected] of Object.entries({ null: '', abc: 'RulesUnknown' })) {
    respond((query, { method }) =>
      method === 'HEAD' ? [200, '', { 'x-amz-version-id': version }] : !query.has('list-type') && [403, error('AccessDenied')],
    );
    assert.is(await advice(), expected);
  }
});

test.run();
