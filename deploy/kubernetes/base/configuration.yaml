# A file for each pod, since an id belongs to a disk: a pod whose volume is lost comes back under a new one.
# The name has no hash, so that such a change does not restart the other pods, on which the majority rests just then.
apiVersion: v1
kind: ConfigMap
metadata:
  name: loquet
data:
  # Empty nodes wait for `loquet cluster init`. Run it once, by hand: a Job or init container would run it again after the
  # loss of all volumes, while clients still hold locks.
  founding.conf: |
    initial_cluster = "1=loquet-0.loquet-peers:7312,2=loquet-1.loquet-peers:7312,3=loquet-2.loquet-peers:7312";
  loquet-0.conf: |
    node_id = 1;
    @include "founding.conf"
  loquet-1.conf: |
    node_id = 2;
    @include "founding.conf"
  loquet-2.conf: |
    node_id = 3;
    @include "founding.conf"
