# Takes over the release "shop" of Bitnami's etcd chart, in the namespace "shop", without downtime.
# Prepare the release first, as ../kubernetes/migration.md describes.
apiVersion: etcdlike.io/v1alpha1
kind: EtcdLikeCluster
metadata:
  name: shop-etcd
spec:
  auth:
    jwt:
      # With the source's signing key, the clients' tokens stay valid.
      secretName: shop-etcd-jwt-token
  services:
    # Applications keep using the names of these Services.
    aliases:
      - name: shop-etcd
      - name: shop-etcd-headless
        ordinals:
          prefix: shop-etcd
  bootstrap:
    migrateFrom:
      # Check changes nothing in the source. Continue with Join, and then with Complete.
      goal: Check
      endpoints: [http://shop-etcd.shop.svc:2379]
      # The password of the source's root user.
      credentialsSecretRef:
        name: shop-etcd
        passwordKey: etcd-root-password
      # A snapshot of the source is stored here before any member joins.
      snapshotTo:
        pvc:
          claimName: backups
      # The operator scales this StatefulSet down, and points these Services at the new members.
      takeOver:
        statefulSet: shop-etcd
        services: [shop-etcd, shop-etcd-headless]
