hostname: {url: https://id.example.com}
database: {host: cockroachdb-public}
autoscaling: {enabled: true, minReplicas: 4, maxReplicas: 12}
