const cluster = require('node:cluster');

if (cluster.isPrimary) for (let count = 0; count < 3; count++) cluster.fork();
else require('./server.cjs');
