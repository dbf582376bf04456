/** `converges` in a test runner. Under Jest, `structuredClone` returns objects of another realm, which must compare equal. */
module.exports = async function checkReplicas({ assert, testing, fc }) {
  const entries = {
    create: () => new Map(),
    read: (map) => map,
    operations: fc.nat(9),
    apply: (map, key) => map.set(key, { at: new Date(key), bytes: Uint8Array.of(key), tags: new Set([key]) }),
    send: async (map) => structuredClone(map),
    receive: (map, theirs) => theirs.forEach((entry, key) => map.set(key, entry)),
  };
  await testing.converges(entries, { seed: 1, runs: 20 });
  await assert.rejects(testing.converges({ ...entries, receive() {} }, { seed: 1 }), /Replicas diverge/);
};
