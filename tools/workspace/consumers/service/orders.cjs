/** An application as it would be written for Redis: it has one handle in a module, never closes it, and handles no signal. */
const { openCluster } = require('@engram/cluster');

const cluster = openCluster({ peers: process.env.PEERS, key: process.env.CLUSTER_KEY });

exports.cluster = cluster;
exports.nextOrder = () => cluster.store().increment('orders');
