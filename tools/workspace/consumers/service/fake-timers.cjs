const { cluster } = require('./orders.cjs');

test('a lock works under fake timers', async () => {
  (typeof jest === 'undefined' ? vi : jest).useFakeTimers();
  const codes = cluster.store('codes');
  await cluster.lock('codes', () => codes.update('ann', () => '1234'));
  expect(await cluster.tryLock('codes', () => codes.get('ann'))).toMatchObject({ result: '1234' });
}, 60_000);
