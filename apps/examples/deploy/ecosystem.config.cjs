module.exports = {
  apps: [
    {
      name: 'blobs',
      script: 'blob-store.mjs',
      exec_mode: 'cluster',
      instances: 3,
      // PM2 stops the old worker when the new one listens, or after this time.
      listen_timeout: 30_000,
      // Longer than the five minutes after which leave() gives up. PM2's default is 1.6 seconds.
      kill_timeout: 330_000,
    },
  ],
};
