/** The allowed CORS origins in haproxy's configuration. */

import * as assert from 'uvu/assert';
import { corsLines } from '../../../../src/network/ingress/haproxy-cors.ts';
import { asExpression, asText } from '../../../../src/routing/checked.ts';
import { routeOptionsOf } from '../../../../src/routing/ingress/annotations.ts';
import { corsOf } from '../../../../src/routing/kong/cors.ts';
import { test } from '../../../support/uvu.ts';

const cors = { methods: asText('GET'), headers: asText(''), credentials: false, maxAgeSeconds: 5 };
/** The expressions in the lines, as haproxy reads them. */
const expressionsIn = (lines: string[]) =>
  lines.flatMap((line) => {
    const [, all] = / -m reg -i -- (\S.*) }$/.exec(line) ?? [];
    const read = (word: string) => word.replace(/\\x(..)/g, (_, byte) => String.fromCharCode(Number.parseInt(byte, 16)));
    return all ? all.split(' ').map(read) : [];
  });

test('each origin is an expression of its own whose search has an end, however many asterisks it has', () => {
  const origins = [`https://${'a*'.repeat(20)}b.test`, 'https://a.test'].map(asText);
  const found = expressionsIn(corsLines({ ...cors, origins, originPatterns: [asExpression('(a+)+$')] }));
  assert.is(found.length, 3);
  for (const expression of found) assert.ok(expression.startsWith('(*LIMIT_MATCH=100000)'), expression);
  assert.is(found[1], '(*LIMIT_MATCH=100000)^https\\:\\/\\/a\\.test$');
});

test('a line of haproxy has at most 64 words', () => {
  const lines = corsLines({ ...cors, origins: Array.from({ length: 100 }, (_, index) => asText(`https://${index}.test`)) });
  assert.is(expressionsIn(lines).length, 100);
  for (const line of lines) assert.ok(line.split(' ').length <= 64, line);
});

test('too many or too long origins for a server to match are rejected', () => {
  const ingress = (value: string) => {
    const annotations = {
      'nginx.ingress.kubernetes.io/enable-cors': 'true',
      'nginx.ingress.kubernetes.io/cors-allow-origin': value,
    };
    return routeOptionsOf({ metadata: { name: 'a', annotations } } as never);
  };
  const many = Array.from({ length: 101 }, (_, index) => `https://${index}.test`);
  const long = `https://${'a'.repeat(500)}.test`;
  for (const origins of [many, [long]]) {
    assert.is(corsOf({ origins }), 'has too many origins, or one that is too long');
    assert.ok(
      JSON.stringify(ingress(origins.join())).includes('cors-allow-origin'),
      'the annotation is named as one without effect',
    );
  }
  assert.not(JSON.stringify(ingress(many.slice(1).join())).includes('cors-allow-origin'));
});

test.run();
