import * as assert from 'uvu/assert';
import { headline, healthOf, type Problem } from '../../../src/ui/parts/health.ts';
import { test } from '../../support/uvu.ts';

const web: Problem = {
  id: 'web',
  severity: 'critical',
  label: '',
  resource: 'deployments.apps',
  kind: 'Deployment',
  name: 'web',
  state: '',
  why: [],
  fixes: [],
};
const empty = { problems: [], more: 0 };
const unknown = [{ check: 'routes', reason: 'timeout' }];
const faultless = { problems: [], hasBrokenRoute: false, lacksPods: false };

test('the headline is green only if every check has run', () => {
  assert.is(headline(empty, 0).style, 'good');
  assert.is(headline({ ...empty, unknown }, 0).style, 'waiting');
  assert.is(headline({ ...empty, problems: [{ ...web, resource: '' }] }, 0).style, 'bad');
});

test('the headline names an object with several problems once', () => {
  assert.equal(headline({ ...empty, problems: [web, web] }, 0), headline({ ...empty, problems: [web] }, 0));
});

test('an application is healthy only if the list of problems is complete', () => {
  assert.is(healthOf(faultless, empty), 'healthy');
  for (const list of [undefined, { ...empty, unknown }, { ...empty, more: 1 }, { ...empty, unread: ['pods'] }])
    assert.is(healthOf(faultless, list), 'unknown');
});

test('an application with ready pods can be unhealthy', () => {
  assert.is(healthOf({ ...faultless, problems: [web] }, empty), 'unhealthy');
  assert.is(healthOf({ ...faultless, hasBrokenRoute: true }, empty), 'unhealthy');
  assert.is(healthOf({ ...faultless, problems: [{ ...web, severity: 'warning' }] }, empty), 'degraded');
});

test.run();
