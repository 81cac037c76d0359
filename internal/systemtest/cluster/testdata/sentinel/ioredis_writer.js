// Appends numbers to a list through Sentinel, with the default options of ioredis, and prints each acknowledged number
// with the time. The arguments are the addresses of the Sentinels.
const Redis = require("ioredis");

const sentinels = process.argv.slice(2).map((address) => {
  const [host, port] = address.split(":");
  return { host, port: Number(port) };
});
const redis = new Redis({ sentinels, name: "mymaster", password: "data-secret", sentinelPassword: "sentinel-secret" });
redis.on("error", (error) => console.error(error.message));

async function write() {
  for (let number = 1; ; number++) {
    try {
      await redis.rpush("ioredis", number);
      console.log(number, Date.now());
    } catch (error) {
      console.error(error.message);
    }
    await new Promise((resolve) => setTimeout(resolve, 10));
  }
}

write();
