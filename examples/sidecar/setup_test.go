package sidecar

import (
	"testing"

	"example.com/mockdriver"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

const driverName = "mock.csi.example.com"

// setUp starts mockdriver, a cluster and csi-attacher. When the test ends, the attacher must have
// followed the CSI spec and detached every volume.
func setUp(t *testing.T) (*mockdriver.Driver, *cluster) {
	t.Helper()
	driver := mockdriver.Reuse(t, "--scenario", "testdata/scenario.yaml")
	c := startCluster(t)
	c.create(t, csiNode(), persistentVolume())
	c.startSidecar(t, "bin/csi-attacher", "--csi-address="+driver.Endpoint,
		"--retry-interval-start=50ms", "--retry-interval-max=1s", "--timeout=1m")
	t.Cleanup(func() {
		driver.VerifyRules(t, mockdriver.Fields{"preset": "kubernetes"})
		driver.ExpectNoLeaks(t, nil)
	})
	return driver, c
}

// csiNode maps the node's name to its instance ID. In a real cluster, the kubelet creates it.
func csiNode() *storagev1.CSINode {
	return &storagev1.CSINode{
		ObjectMeta: metav1.ObjectMeta{Name: "node-1"},
		Spec: storagev1.CSINodeSpec{
			Drivers: []storagev1.CSINodeDriver{{Name: driverName, NodeID: "i-1"}},
		},
	}
}

// persistentVolume refers to the scenario's disk vol-1.
func persistentVolume() *corev1.PersistentVolume {
	return &corev1.PersistentVolume{
		ObjectMeta: metav1.ObjectMeta{Name: "pv-1"},
		Spec: corev1.PersistentVolumeSpec{
			AccessModes: []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce},
			Capacity:    corev1.ResourceList{corev1.ResourceStorage: resource.MustParse("1Gi")},
			PersistentVolumeSource: corev1.PersistentVolumeSource{
				CSI: &corev1.CSIPersistentVolumeSource{Driver: driverName, VolumeHandle: "vol-1"},
			},
		},
	}
}

// volumeAttachment requests pv-1 on node-1. In a real cluster, kube-controller-manager creates it.
func volumeAttachment() *storagev1.VolumeAttachment {
	return &storagev1.VolumeAttachment{
		ObjectMeta: metav1.ObjectMeta{Name: "va-1"},
		Spec: storagev1.VolumeAttachmentSpec{
			Attacher: driverName,
			NodeName: "node-1",
			Source:   storagev1.VolumeAttachmentSource{PersistentVolumeName: new("pv-1")},
		},
	}
}
